#include "old_tail.h"

#include <string.h>

#include "raft/log.h"

static void append(struct sim_node *node, const struct lock_change *change)
{
        const uint64_t index = ++node->disk.log_last;
        struct bytes body = { 0 };

        lock_change_put(&body, change);
        node->disk.log[index] = raft_entry_new(index, /* term= */ 1, change->kind, 0, 0, body.data, body.size);
        bytes_done(&body);
}

void old_tail_write(struct sim_node *node)
{
        /* The clients of a run count their handles from 1, and never get this far. */
        struct lock_change change = { .kind = LOCK_CHANGE_PREEMPT, .handle = { { 0xff, 0xff } }, .seq = 1 };

        (void)client_id_set(&change.client, OLD_TAIL_CLIENT, strlen(OLD_TAIL_CLIENT));
        (void)principal_set(&change.principal, "uid:0", strlen("uid:0"));
        (void)lock_name_set(&change.name, "old", strlen("old"));
        append(node, &change);

        change.kind = LOCK_CHANGE_RELEASE;
        change.seq++;
        change.token = node->disk.log_last;
        append(node, &change);
}

bool old_tail_has(const struct lock_change *change)
{
        return strcmp(change->client.text, OLD_TAIL_CLIENT) == 0;
}

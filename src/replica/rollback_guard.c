/* rollback_guard.c - stores what the voters have acknowledged, and reminds them of it (SAFETY.md P10).
 *
 * A voter that was restored from an older copy of its disk has forgotten entries, and does not know that. So a leader
 * remembers the acked index of each voter: the newest committed entry that the voter has acknowledged. Whenever the
 * voter links again, this node sends it that index, and the voter compares the index with its own log.
 * raft/rollback_guard.h says what a voter does if it lacks the entry.
 *
 * This file sends those messages. It also stores the acked indexes in one row of the base snapshot, so that they
 * survive a restart of this node. */
#include <string.h>

#include "replica/internal.h"

/* The key of the row with the acked indexes, in the database table "promise". The row's label is the id of the cluster.
 * "dlockctl recover" copies the row into a new cluster, where the indexes mean nothing. A node of the new cluster sees
 * the old id in the label, and ignores the row. */
#define KEY "acknowledged"
/* The first byte of the row's body. For each voter, three numbers follow: its id, and the term and the index of its
 * acked entry. */
#define FORMAT 1

static bool has_acked_level(const struct replica *replica)
{
        return raft_configuration_at(replica->raft, replica->applied)->level >= LEVEL_ACKED_INDEX;
}

/* Call this when the link to a node has come up or ended. If the link is up, and the node is new enough to understand
 * NODE_PROMISED, it gets its acked index in that message. The test of the level covers both conditions, because
 * raft_level_of is 0 for a node without a link. */
void replica_remind(struct replica *replica, uint64_t node)
{
        const struct raft_acked *acked = raft_acked_of(replica->raft, node);

        if (!acked)
                return;
        if (raft_level_of(replica->raft, node) >= LEVEL_ACKED_INDEX)
                replica_send(replica, node, &(struct node_message){ .kind = NODE_PROMISED, .promise = *acked });
        else if (!raft_is_linked(replica->raft, node))
                /* The link to the voter has just ended, and somebody may now restore its host from an older copy. So
                 * ask for a base snapshot at once, which stores the voter's acked index. */
                replica->promises.is_due = has_acked_level(replica);
}

bool replica_is_acked_row(const struct raft_record *record)
{
        return record->table == RAFT_TABLE_PROMISE && strcmp(record->key, KEY) == 0;
}

void replica_load_acked(struct replica *replica, const struct raft_record *record)
{
        struct bytes_reader reader = bytes_reader_of(record->body, record->body_size);

        if (strcmp(record->label, id128_format(replica->settings.cluster, replica->promises.cluster)) != 0 ||
            bytes_get_u8(&reader) != FORMAT)
                return;
        for (size_t i = 0; i < LIMIT_VOTERS && reader.left > 0; i++) {
                uint64_t node = bytes_get_u64(&reader), log_term = bytes_get_u64(&reader),
                         index = bytes_get_u64(&reader);

                if (!reader.bad)
                        raft_restore_acked(replica->raft, i, node, &(struct raft_acked){ log_term, index });
        }
        /* Keep a copy of the stored row, so that replica_write_acked can tell whether it has changed. */
        bytes_put(&replica->promises.body, record->body, record->body_size);
}

/* Makes the row with the acked indexes, for the next base snapshot. Returns false if no row needs to be written: there
 * are no acked indexes, the feature level is too low, or the row has not changed. */
bool replica_write_acked(struct replica *replica, struct raft_record *ret_record)
{
        struct bytes body = { 0 }, *written = &replica->promises.body;
        struct raft_acked all_acked[LIMIT_VOTERS];
        uint64_t nodes[LIMIT_VOTERS];

        replica->promises.is_due = false;
        raft_all_acked(replica->raft, nodes, all_acked);
        bytes_put_u8(&body, FORMAT);
        for (size_t i = 0; i < LIMIT_VOTERS; i++) {
                if (nodes[i] == 0)
                        continue;
                bytes_put_u64(&body, nodes[i]);
                bytes_put_u64(&body, all_acked[i].log_term);
                bytes_put_u64(&body, all_acked[i].index);
        }
        /* A body of one byte has only FORMAT, and no acked index. */
        if (body.size == 1 || !has_acked_level(replica) ||
            (body.size == written->size && memcmp(body.data, written->data, body.size) == 0)) {
                bytes_done(&body);
                return false;
        }
        bytes_done(written);
        *written = body;
        *ret_record = (struct raft_record){
                .table = RAFT_TABLE_PROMISE,
                .key = KEY,
                .label = id128_format(replica->settings.cluster, replica->promises.cluster),
                .body = written->data,
                .body_size = written->size,
        };
        /* The hash of this row is a part of the sum that is stored with the base snapshot (damage.c). */
        replica->stored.acked_hash = base_hash_row(ret_record);
        return true;
}

/* lease_hints.c - a question lists the ids of sessions, each as u64. A reply has an id and its milliseconds, also as
 * u64, for each session that the leader knows. */
#include "replica/lease_hints.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "replica/internal.h"

/* A renewal soon outdates a hint. */
#define HINT_LIFE_MS 1000
/* A few full pages. Further hints push out the oldest ones. */
#define HINTS_MAX (4 * (size_t)LIMIT_PAGE_ROWS)

static void send_list(struct replica *replica, uint64_t node, enum node_message_kind kind, const struct bytes *list)
{
        if (list->size > 0)
                replica_send(replica, node,
                             &(struct node_message){ .kind = kind, .leases = list->data, .leases_size = list->size });
}

void lease_hints_ask(struct replica *replica, const struct lock_name *lock, uint64_t after_token)
{
        const uint64_t leader = raft_leader(replica->raft);
        _cleanup_(bytes_done) struct bytes sessions = { 0 };
        struct lock_view hold = { .token = after_token };

        if (leader == 0 || leader == raft_id(replica->raft))
                return;

        for (size_t i = 0; i < LIMIT_PAGE_ROWS && lock_table_next_hold(replica->table, lock, hold.token, &hold); i++)
                if (hold.session != 0 && !hold.fixed) /* each node knows the end of a fixed lease */
                        bytes_put_u64(&sessions, hold.session);
        send_list(replica, leader, NODE_LEASES, &sessions);
}

void lease_hints_answer(struct replica *replica, uint64_t node, const struct node_message *question)
{
        struct bytes_reader sessions = bytes_reader_of(question->leases, question->leases_size);
        _cleanup_(bytes_done) struct bytes times = { 0 };

        for (size_t i = 0; i < LIMIT_PAGE_ROWS && sessions.left >= sizeof(uint64_t); i++) {
                const uint64_t session = bytes_get_u64(&sessions);
                const int64_t left_ms = replica_session_left_ms(replica, session);

                if (left_ms < 0)
                        continue;
                bytes_put_u64(&times, session);
                bytes_put_u64(&times, (uint64_t)left_ms);
        }
        send_list(replica, node, NODE_LEASES_REPLY, &times);
}

static bool is_fresh(const struct lease_hint *hint, uint64_t now_ms)
{
        return now_ms < hint->told_ms + HINT_LIFE_MS;
}

/* Drops the outdated hints, and makes room for a page of new ones. */
static void drop_oldest(struct lease_hints *hints, uint64_t now_ms)
{
        size_t dropped = 0;

        while (dropped < hints->count &&
               (hints->count - dropped > HINTS_MAX - LIMIT_PAGE_ROWS || !is_fresh(&hints->all[dropped], now_ms)))
                dropped++;
        if (dropped == 0)
                return;

        hints->count -= dropped;
        memmove(hints->all, hints->all + dropped, hints->count * sizeof(hints->all[0]));
}

void lease_hints_take(struct replica *replica, uint64_t node, const struct node_message *reply)
{
        struct bytes_reader times = bytes_reader_of(reply->leases, reply->leases_size);
        struct lease_hints *hints = &replica->lease_hints;

        if (node != raft_leader(replica->raft))
                return;

        drop_oldest(hints, replica->now);
        while (hints->count < HINTS_MAX && times.left >= 2 * sizeof(uint64_t)) {
                const uint64_t session = bytes_get_u64(&times);
                const uint64_t left_ms = bytes_get_u64(&times);

                ARRAY_RESERVE(hints->all, hints->capacity, hints->count + 1);
                hints->all[hints->count++] = (struct lease_hint){
                        .session = session,
                        .told_ms = replica->now,
                        .due_ms = replica->now + MIN(left_ms, (uint64_t)UINT32_MAX),
                };
        }
}

int64_t lease_hints_find_left_ms(const struct replica *replica, uint64_t session)
{
        const struct lease_hints *hints = &replica->lease_hints;

        for (size_t left = hints->count; left > 0 && is_fresh(&hints->all[left - 1], replica->now); left--) {
                const struct lease_hint *hint = &hints->all[left - 1];

                if (hint->session == session)
                        return (int64_t)(hint->due_ms - MIN(hint->due_ms, replica->now));
        }
        return -1;
}

void lease_hints_done(struct lease_hints *hints)
{
        free(hints->all);
}

#include "replica/renewal.h"

#include "base/cleanup.h"
#include "lock/roll_call.h"
#include "replica/internal.h"

/* After a restart of all nodes, cluster time continues from the last entry, and a silent session would live that much
 * longer. So while a leader counts such a session, it appends an entry after a sixteenth of the time that it has led:
 * after 250 ms at first, and after 4 minutes when it has led for an hour. */
#define TIME_ENTRY_SHARE 16
#define TIME_ENTRY_MIN_MS 250

bool renewal_needs_entry(const struct replica *replica, uint64_t session)
{
        /* If this leader is lost now, the next one may commit the roll call, and count from it. */
        const bool is_call_in_flight = replica->roll_call.index > replica->applied;
        uint64_t since_ms;

        return is_call_in_flight || lock_table_find_silence(replica->table, session, &since_ms);
}

/* Appends one entry for the first questions of the queue, or for none. Its commit also proves that this node still
 * leads. */
static void append_renewals(struct replica *replica)
{
        const uint64_t index = raft_last(replica->raft) + 1;
        struct bytes *body = &replica->change_body;
        struct lock_renewals renewals = { .count = 0 };

        while (renewals.count < ARRAY_SIZE(renewals.sessions)) {
                struct question *question = question_head(replica, FOR_ENTRY);

                if (!question)
                        break;
                renewals.sessions[renewals.count++] = question->number;
                question_wait(replica, question, FOR_COMMIT, index);
        }
        bytes_clear(body);
        lock_renewals_put(body, &renewals);
        (void)raft_propose(replica->raft, LOCK_RENEWALS_ENTRY, body->data, body->size);
}

static bool must_store_time(const struct replica *replica)
{
        const uint64_t share_ms = (replica->now - replica->led_since) / TIME_ENTRY_SHARE;
        const uint64_t unstored_ms = replica_cluster_ms(replica) - replica->applied_cluster_ms;
        const bool is_idle = replica->applied == raft_last(replica->raft);

        return replica->unheard_count > 0 && is_idle && unstored_ms >= MAX(share_ms, (uint64_t)TIME_ENTRY_MIN_MS);
}

void renewals_turn(struct replica *replica)
{
        while (question_head(replica, FOR_ENTRY) && replica_may_decide(replica))
                append_renewals(replica);

        if (replica->roll_call.is_wanted && replica_may_decide(replica)) {
                replica->roll_call.index = raft_propose(replica->raft, LOCK_ROLL_CALL_ENTRY, NULL, 0);
                replica->roll_call.is_wanted = false;
        }
        /* This entry renews nothing. A no-op would make all members exchange the sums of their tables. */
        if (must_store_time(replica) && replica_may_decide(replica))
                append_renewals(replica);
}

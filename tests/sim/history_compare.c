/* history_compare.c - compares the shipped table of locks with the model of history.c. */
#include "history.h"

/* The locks of an ended session are freed in several steps. A delay begins when its lock is freed. */
static void compare_delay(struct sim *sim, const struct raft_entry *entry, unsigned lock, const struct lock_name *name)
{
        struct history *history = sim->history;
        struct lock_delay_view delay;
        bool delayed = lock_table_find_delay(sim->truth, name, entry->cluster_ms, &delay),
             expected = entry->cluster_ms < history->lost[lock].until;

        if (delayed && delay.token == history->lost[lock].token && delay.until_cluster_ms > history->lost[lock].until) {
                history->lost[lock].until = delay.until_cluster_ms;
                expected = true;
        }
        if (delayed != expected || (delayed && (delay.token != history->lost[lock].token ||
                                                delay.until_cluster_ms != history->lost[lock].until)))
                sim_fail(sim,
                         "%s is %s its lock-delay at %" PRIu64 ", cluster time %" PRIu64
                         ", and the last loss keeps it until %" PRIu64,
                         name->text, delayed ? "in" : "not in", entry->index, entry->cluster_ms,
                         history->lost[lock].until);
}

/* Its session has ended: it is freed in more than one step. */
static bool is_being_freed(const struct sim *sim, uint64_t id)
{
        struct lock_session_view session;

        return id != 0 && lock_table_find_session(sim->truth, id, &session) && session.ended;
}

/* The table says the same of who has it. True: some of it is being freed. */
static bool compare_holders(struct sim *sim, const struct raft_entry *entry, unsigned lock,
                            const struct lock_name *name)
{
        size_t expected = 0, found = 0;
        bool freeing = false;
        struct lock_view view = { .token = 0 };

        for (size_t at = 0; history_next_at(sim->history, lock, entry->index, &at);)
                expected++;
        while (lock_table_next_hold(sim->truth, name, view.token, &view)) {
                const struct holding *holder = history_hold_at(sim->history, lock, entry->index, view.token);

                if (is_being_freed(sim, view.session)) {
                        freeing = true;
                        continue;
                }
                found++;
                if (!holder || strcmp(view.owner, holder->owner) != 0 || view.session != holder->session ||
                    view.slots != holder->slots)
                        sim_fail(sim, "%s is of '%s' at %" PRIu64 " under token %" PRIu64 ", and should not be",
                                 name->text, view.owner, entry->index, view.token);
        }
        if (found < expected && !freeing)
                sim_fail(sim, "%zu have %s at %" PRIu64 ", and %zu should", found, name->text, entry->index, expected);
        return freeing;
}

/* As people are told it: in turn, but for those whose session has ended. */
static void compare_queue(struct sim *sim, const struct raft_entry *entry, unsigned lock, const struct lock_name *name)
{
        struct lock_view waiting = { .token = 0 };
        size_t at = 0;

        while (lock_table_next_waiting(sim->truth, name, waiting.token, &waiting)) {
                const struct standing *expected;

                if (is_being_freed(sim, waiting.session))
                        continue;
                while (at < sim->history->queued[lock] && is_being_freed(sim, sim->history->queue[lock][at].session))
                        at++;
                expected = &sim->history->queue[lock][at];
                if (at++ >= sim->history->queued[lock] || expected->id != waiting.token ||
                    expected->slots != waiting.slots)
                        sim_fail(sim, "%s: %" PRIu64 " waits at %" PRIu64 " where another should, or nobody",
                                 name->text, waiting.token, entry->index);
        }
}

/* The tables say the same of who has it, and who waits: but for what an ended session held. */
void history_compare(struct sim *sim, const struct raft_entry *entry)
{
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++) {
                struct lock_name name = { .size = 6, .text = "lock/" };

                name.text[5] = (char)('a' + lock);
                if (compare_holders(sim, entry, lock, &name))
                        continue;
                if (lock_table_queue_length(sim->truth, &name) != sim->history->queued[lock])
                        sim_fail(sim, "%zu wait for %s at %" PRIu64 ", and %zu should",
                                 lock_table_queue_length(sim->truth, &name), name.text, entry->index,
                                 sim->history->queued[lock]);
                compare_queue(sim, entry, lock, &name);
                compare_delay(sim, entry, lock, &name);
        }
}

/* promise.c - what include/dlock.h promises, compared with what is committed. */
#include <stdlib.h>

#include "base/alloc.h"
#include "history.h"
#include "program.h"

struct request_fate {
        uint64_t entry;      /* the last one that granted it or queued it; 0: none */
        bool is_refused;     /* its program was told that it has no effect */
        bool may_have_lease; /* even then: the library gave up a lease, which expires */
};

unsigned promise_ask(struct programs *programs)
{
        programs->fates = alloc_resized(programs->fates, programs->fate_count + 1, sizeof(programs->fates[0]));
        programs->fates[programs->fate_count] = (struct request_fate){ .entry = 0 };
        return programs->fate_count++;
}

static unsigned request_of(struct holder_view view)
{
        struct holder holder;

        (void)holder_get(view, &holder);
        return (unsigned)strtoul(holder.note, NULL, 10);
}

static struct lock_name name_of(unsigned lock)
{
        return (struct lock_name){ .size = 6, .text = { 'l', 'o', 'c', 'k', '/', (char)('a' + lock) } };
}

static bool is_held(const struct sim *sim, unsigned lock, uint64_t token)
{
        return history_hold_at(sim->history, lock, sim->committed_last, token);
}

/* --- at each commit --- */

/* A no is final (A5). A hold that was asked for once is granted once. */
static void check_holds(struct sim *sim, unsigned lock)
{
        struct lock_name name = name_of(lock);
        struct lock_view view = { .token = 0 };

        while (lock_table_next_hold(sim->truth, &name, view.token, &view)) {
                const struct request_fate *fate = &sim->programs->fates[request_of(view.holder)];

                if (fate->is_refused && !(view.lease && fate->may_have_lease))
                        sim_fail(sim, "request %u was refused, and holds %s", request_of(view.holder), name.text);
        }
}

/* An entry frees only some holds of a session. The leader frees the rest with entries of its own. */
static bool is_evicted(const struct sim *sim, const struct dlock_hold *hold)
{
        uint64_t end = hold ? sim->history->ended[dlock_hold_get_session(hold)] : 0;

        return end != 0 && sim->committed[end]->kind == LOCK_CHANGE_EVICT;
}

/* T6: a hold lasts as long as its program counts on it, unless an operator ends it. */
void promise_ended(struct program *program, unsigned lock, unsigned kind)
{
        const struct belief *belief = &program->beliefs[lock];
        struct sim *sim = program->sim;

        if (belief->token == 0 || is_held(sim, lock, belief->token))
                return;
        system_enter(sim, program);
        if (kind == LOCK_CHANGE_EVICT || is_evicted(sim, belief->hold) || (kind == LOCK_CHANGE_BREAK && !belief->hold))
                program->beliefs[lock].token = 0;
        else if (!belief->hold || dlock_hold_get_state(belief->hold) != DLOCK_LOST)
                sim_fail(sim, "program %u counts on hold %" PRIu64 ", which has ended", program->number, belief->token);
}

void promise_commit(struct sim *sim, const struct raft_entry *entry)
{
        struct lock_change change;

        if ((entry->kind == LOCK_CHANGE_PREEMPT || entry->kind == LOCK_CHANGE_WAIT) &&
            lock_change_get(entry->kind, entry->body, entry->size, &change)) {
                struct request_fate *fate = &sim->programs->fates[request_of(change.holder)];

                /* A waiter whose lease is lost asks again. */
                if (fate->entry != 0 && !(entry->kind == LOCK_CHANGE_WAIT || change.wait || change.ttl_ms != 0))
                        sim_fail(sim, "request %u is granted twice", request_of(change.holder));
                fate->entry = entry->index;
        }
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++) {
                check_holds(sim, lock);
                for (unsigned i = 0; i < SIM_CLIENTS; i++)
                        promise_ended(&sim->programs->all[i], lock, entry->kind);
        }
}

/* --- answers --- */

static void check_granted(struct program *program, const struct asking *asking, const struct dlock_answer *answer)
{
        struct sim *sim = program->sim;

        for (unsigned lock = 0; lock < SIM_LOCKS; lock++) {
                const struct holding *holding = history_hold_at(sim->history, lock, answer->token, answer->token);
                struct lock_name name = name_of(lock);
                struct lock_view view;

                if (!(asking->locks & 1u << lock))
                        continue;
                if (!holding || answer->token == 0 || strcmp(holding->owner, program->client) != 0)
                        sim_fail(sim, "program %u is told of a grant %" PRIu64 " that it never got", program->number,
                                 answer->token);
                if (!lock_table_find_hold(sim->truth, &name, answer->token, &view) || answer->outcome != DLOCK_YES)
                        continue;
                if (request_of(view.holder) != asking->number)
                        sim_fail(sim, "request %u is told of the grant to another one", asking->number);
                if (view.session != (asking->request.ttl_ms != 0 ? answer->session : asking->request.session))
                        sim_fail(sim, "request %u is granted in session %" PRIu64, asking->number, view.session);
        }
}

static void check_preempt(struct program *program, const struct asking *asking, const struct dlock_answer *answer)
{
        struct request_fate *fate = &program->sim->programs->fates[asking->number];

        if (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_REENTERED)
                check_granted(program, asking, answer);
        if (answer->outcome == DLOCK_YES || answer->outcome == DLOCK_UNKNOWN)
                return;
        /* After a long outage a waiter asks again. Its first request may have been granted by then. */
        if (answer->outcome == DLOCK_REENTERED && asking->request.wait_ms > 0)
                return;
        fate->is_refused = true;
        fate->may_have_lease = asking->request.wait_ms > 0 || asking->request.consistent;
        check_holds(program->sim, asking->lock);
}

/* Q1, Q2 */
static void check_read(struct program *program, const struct asking *asking, const struct dlock_answer *answer)
{
        struct sim *sim = program->sim;
        const struct holding *holding = history_hold_at(sim->history, asking->lock, answer->index, answer->token);

        if (answer->index < asking->acked)
                sim_fail(sim, "program %u reads as of %" PRIu64 " after %" PRIu64, program->number, answer->index,
                         asking->acked);
        if (answer->outcome == DLOCK_YES ? !holding || strcmp(holding->owner, answer->owner) != 0
                                         : history_hold_at(sim->history, asking->lock, answer->index, 0) != NULL)
                sim_fail(sim, "program %u reads what was not so at %" PRIu64, program->number, answer->index);
}

void promise_answer(struct program *program, const struct asking *asking, const struct dlock_answer *answer)
{
        bool is_decided = answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO;
        uint64_t token = asking->request.token;
        struct sim *sim = program->sim;

        if (answer->operation == DLOCK_OP_PREEMPT)
                check_preempt(program, asking, answer);
        if (answer->operation == DLOCK_OP_CHECK && is_decided)
                check_read(program, asking, answer);
        if (answer->operation == DLOCK_OP_RELEASE && is_decided && token != 0 && is_held(sim, asking->lock, token))
                sim_fail(sim, "program %u has released %" PRIu64 ", which is still held", program->number, token);
        if (is_decided) {
                program->seen = MAX(program->seen, answer->index);
                sim->acked = MAX(sim->acked, answer->index);
        }
}

/* --- watches (W1, W3) --- */

static size_t find_watched(const struct program *program, unsigned lock, uint64_t token)
{
        size_t at = 0;

        while (at < program->watched_count &&
               (program->watched[at].lock != lock || program->watched[at].token != token))
                at++;
        return at;
}

void promise_change(struct program *program, const struct dlock_change *change)
{
        bool begins = change->kind == DLOCK_CHANGE_GRANTED || change->kind == DLOCK_CHANGE_LISTED;
        struct sim *sim = program->sim;
        unsigned lock;
        size_t at;

        if (change->kind == DLOCK_CHANGE_ANEW)
                program->watched_count = 0;
        if (change->kind == DLOCK_CHANGE_ANEW || change->kind == DLOCK_CHANGE_COMPLETE)
                return;
        lock = (unsigned)(change->lock[strlen("lock/")] - 'a');
        at = find_watched(program, lock, change->token);
        if (begins != (at == program->watched_count) || program->watched_count == PROGRAM_WATCHED)
                sim_fail(sim, "program %u watches: %s %s under %" PRIu64 " does not follow from what it was told",
                         program->number, change->lock, dlock_change_name(change->kind), change->token);
        if (begins) {
                program->watched[at].lock = lock;
                program->watched[at].token = change->token;
                program->watched_count++;
        } else {
                program->watched[at] = program->watched[--program->watched_count];
        }
}

void promise_watched(struct program *program)
{
        uint64_t index = dlock_watch_get_index(program->watch);
        struct sim *sim = program->sim;
        const struct holding *holding;
        size_t count = 0;

        if (index == 0 || index == program->watched_index)
                return;
        if (index < program->watched_index)
                sim_fail(sim, "the watch of program %u goes back to %" PRIu64, program->number, index);
        program->watched_index = index;
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                for (size_t at = 0; (holding = history_next_at(sim->history, lock, index, &at)); count++)
                        if (find_watched(program, lock, holding->token) == program->watched_count)
                                sim_fail(sim, "the watch of program %u has missed %" PRIu64, program->number,
                                         holding->token);
        if (count != program->watched_count)
                sim_fail(sim, "the watch of program %u has missed the end of a hold before %" PRIu64, program->number,
                         index);
}

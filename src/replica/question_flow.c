/* question_flow.c - serves the queues. A step may free its question, so no loop uses a question after its step. */
#include "replica/question_flow.h"

#include "replica/internal.h"

/* --- deciding and forwarding ---
 *
 * A busy user must not make others wait (SAFETY.md F7). So the queue FOR_LEADER is served in "laps", in which the users
 * take turns, and the number of a question there is its lap. laps.h also limits the entries that are not committed. */

/* True if the leader must not add another entry for this question's user yet. */
static bool must_put_off(const struct replica *replica, const struct question *question)
{
        if (question->user == LAPS_NO_USER)
                return false;

        const uint64_t uncommitted = raft_last(replica->raft) - raft_commit(replica->raft);

        return !replica_may_decide(replica) ||
               !laps_may_take(&replica->laps, question->number, uncommitted, replica->now);
}

static void decide_questions(struct replica *replica)
{
        struct question *question, *next;

        for (question = question_head(replica, FOR_LEADER); question; question = next) {
                next = question_next(question);
                if (question->user != LAPS_NO_USER)
                        laps_note_commit(&replica->laps, raft_commit(replica->raft));
                if (must_put_off(replica, question))
                        return; /* the rest of the queue has no earlier lap */
                laps_advance(&replica->laps, question->number);
                question->kind->decide(replica, question);
                laps_note_entry(&replica->laps, raft_last(replica->raft));
        }
}

/* A follower has no limits to keep. But it counts the laps too, and forwards in their order. */
static void forward_questions(struct replica *replica)
{
        struct question *question, *next;

        for (question = question_head(replica, FOR_LEADER); question; question = next) {
                next = question_next(question);
                laps_advance(&replica->laps, question->number);
                if (replica->now >= question->retry_at)
                        question->kind->forward(replica, question);
                laps_note_entry(&replica->laps, raft_last(replica->raft));
        }
}

void questions_ask(struct replica *replica)
{
        /* A "damaged" node knows that its table of locks is wrong, so it decides nothing. */
        const bool leads = raft_is_ready(replica->raft) && replica->damage == DAMAGE_NONE;
        const bool follows = replica->leader != 0 && replica->leader != raft_id(replica->raft);

        /* Reads that are forwarded in the same call share one message to the leader. Begin a new such batch. */
        replica->read_batch = 0;

        if (leads)
                decide_questions(replica);
        else if (follows && replica->leader_linked)
                forward_questions(replica);
}

/* --- waking --- */

/* Wakes each question in this queue whose number is at most the parameter "reached". */
static void wake_up_to(struct replica *replica, enum waits_for waits, uint64_t reached)
{
        struct question *question;

        while ((question = question_first(replica, waits, 0)) && question->number <= reached)
                question->kind->wake(replica, question);
}

/* A read waits in FOR_START while this node's table may be outdated, but only until a time limit. Returns the latest
 * limit with which a read is woken now. */
static uint64_t get_start_limit_ms(const struct replica *replica)
{
        const bool has_caught_up_since_start = replica->settled;
        const bool awaits_heartbeat = raft_heartbeat_due(replica->raft) != 0; /* it does after an idle time */

        if (has_caught_up_since_start && !awaits_heartbeat)
                return UINT64_MAX; /* the table is fresh, so no read need wait */
        return replica->now;
}

/* The order of the queues matters. FOR_INDEX comes first, because it has the answers for clients that have just got a
 * lock after a wait. The sooner such a client gets its answer, the sooner it releases the lock for the next waiter.
 * FOR_INDEX also comes last, because a question that is woken in another queue may move there, and may be ready at
 * once. */
void questions_wake(struct replica *replica)
{
        const uint64_t start_limit_ms = get_start_limit_ms(replica);

        /* A damaged node answers nothing from its table (SAFETY.md U5). It passes on only the leader's replies to
         * renewals. Those do not depend on the table, so they wait in FOR_INDEX with the number 0. */
        if (replica->damage != DAMAGE_NONE) {
                wake_up_to(replica, FOR_INDEX, 0);
                return;
        }
        wake_up_to(replica, FOR_INDEX, replica->applied);
        wake_up_to(replica, FOR_ROUND, raft_round_confirmed(replica->raft));
        wake_up_to(replica, FOR_COMMIT, replica->applied);
        wake_up_to(replica, FOR_START, start_limit_ms);
        wake_up_to(replica, FOR_INDEX, replica->applied);
}

/* --- a change of the leader --- */

static bool can_reach_leader(const struct replica *replica)
{
        if (replica->leader == 0)
                return false;
        return replica->leader == raft_id(replica->raft) || raft_is_linked(replica->raft, replica->leader);
}

/* A node that stops leading gives up all that it has begun. Its own questions go to the next leader (SAFETY.md F3). */
static void restart_as_former_leader(struct replica *replica, struct question *question)
{
        if (question->node != ASKED_HERE)
                question_drop(replica, question); /* the node that forwarded it sends it again */
        else if (question->waits != FOR_LEADER)
                (void)question_queue(replica, question, FOR_LEADER);
}

/* The reply to a forwarded question may never come, so the question is forwarded again. */
static void restart_as_follower(struct replica *replica, struct question *question)
{
        if (question->waits == FOR_REPLY)
                (void)question_queue(replica, question, FOR_LEADER);
}

void questions_leader_changed(struct replica *replica, bool was_leader)
{
        struct question *question, *next;

        replica->leader_linked = can_reach_leader(replica);

        /* The later queues stay. A question that waits FOR_INDEX, for example, has the leader's answer already. */
        for (enum waits_for waits = FOR_LEADER; waits <= FOR_COMMIT; waits++) {
                for (question = question_head(replica, waits); question; question = next) {
                        next = question_next(question);
                        question->retry_at = 0;
                        question->goes_on = false; /* the next leader begins the work anew */
                        if (was_leader)
                                restart_as_former_leader(replica, question);
                        else
                                restart_as_follower(replica, question);
                }
        }
        if (was_leader) {
                replica_forget_refusals(replica);
                replica_sessions_leader_changed(replica);
        }
}

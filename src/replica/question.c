/* question.c - the queues of the questions. question.h explains them.
 *
 * Each question is in two trees. One is the queue that it waits in, sorted by number. The other tree has all questions,
 * sorted by who asked, so that the questions of a closed connection are easy to find.
 *
 * For example, a client asks a follower for a free lock. That makes one question on each of two nodes:
 *
 *   follower   FOR_LEADER, is forwarded, FOR_REPLY ................................ FOR_INDEX, is answered
 *   leader                               FOR_LEADER, is decided, FOR_COMMIT, is answered
 *
 * A function of question->kind may move or free its question, so each loop looks up the next one first. */
#include "replica/question.h"

#include "base/cleanup.h"
#include "replica/internal.h"

/* The pause before a question that was sent back is forwarded again. */
#define RETRY_MS 20

static int compare(uint64_t a, uint64_t b)
{
        return (a > b) - (a < b);
}

static int compare_origins(const struct question *a, const struct question *b)
{
        int order = compare(a->node, b->node) ?: compare(a->origin.connection, b->origin.connection);

        return order ?: compare(a->id, b->id);
}

static int compare_numbers(const struct question *a, const struct question *b)
{
        return compare(a->number, b->number) ?: compare(a->id, b->id);
}

RB_GENERATE_INTERNAL(origin_tree, question, by_origin, compare_origins, _unused_ static)
RB_GENERATE_INTERNAL(number_tree, question, by_number, compare_numbers, _unused_ static)

/* --- one question --- */

void *question_add(struct replica *replica, const struct question_kind *kind, size_t size, uint64_t node,
                   const struct replica_origin *origin, uint64_t deadline)
{
        struct question *question = spares_take(&replica->spare_questions, size);

        question->kind = kind;
        question->id = replica->number_next++;
        question->node = node;
        question->origin = *origin;
        question->deadline = deadline;
        (void)RB_INSERT(origin_tree, &replica->by_origin, question);
        /* The struct was zeroed, so question->waits is FOR_LEADER already. */
        (void)RB_INSERT(number_tree, &replica->waiting[FOR_LEADER], question);
        /* A guest is an untrusted node, and may have only so many open questions. For any other node, the call does
         * nothing. */
        if (node != ASKED_HERE)
                guests_add_question(replica, node);
        return question;
}

void question_wait(struct replica *replica, struct question *question, enum waits_for waits, uint64_t number)
{
        RB_REMOVE(number_tree, &replica->waiting[question->waits], question);
        question->waits = waits;
        question->number = number;
        (void)RB_INSERT(number_tree, &replica->waiting[waits], question);
}

uint64_t question_queue(struct replica *replica, struct question *question, enum waits_for waits)
{
        if (waits == FOR_LEADER)
                question_wait(replica, question, waits, laps_assign(&replica->laps, question->user));
        else
                question_wait(replica, question, waits, replica->number_next++);
        return question->number;
}

static unsigned hash_user(const struct replica *replica, const struct principal *principal)
{
        return laps_hash_user(&replica->laps, principal, replica->settings.raft.seed);
}

void question_share_leader(struct replica *replica, struct question *question, const struct principal *principal)
{
        question->user = hash_user(replica, principal);
        laps_enter(&replica->laps, question->user, replica->now);
        (void)question_queue(replica, question, FOR_LEADER);
}

bool question_share_is_full(const struct replica *replica, const struct principal *principal)
{
        return laps_is_user_full(&replica->laps, hash_user(replica, principal));
}

void question_drop(struct replica *replica, struct question *question)
{
        RB_REMOVE(origin_tree, &replica->by_origin, question);
        RB_REMOVE(number_tree, &replica->waiting[question->waits], question);
        if (question->node != ASKED_HERE)
                guests_drop_question(replica, question->node);
        if (question->user != LAPS_NO_USER)
                laps_leave(&replica->laps, question->user);
        spares_put(&replica->spare_questions, question);
}

void question_answer(struct replica *replica, struct question *question, const struct lock_answer *told)
{
        if (question->node != ASKED_HERE) {
                replica_send(replica, question->node,
                             &(struct node_message){
                                     .kind = question->kind->reply, .id = question->origin.tag, .told = *told });
        } else {
                struct replica_answer *answer = replica_add_answer(replica);

                /* Only these fields are set, for speed: most of the struct is the unused reply to a join. */
                answer->kind = question->kind->answer;
                answer->origin = question->origin;
                answer->told = *told;
        }
        question_drop(replica, question);
}

void question_abandon(struct replica *replica, struct question *question)
{
        if (!question->goes_on) {
                question_drop(replica, question);
                return;
        }
        RB_REMOVE(origin_tree, &replica->by_origin, question);
        /* This node's own id marks the question as abandoned. Only an eviction goes on, and a guest cannot ask for one,
         * so no guest's count is affected. */
        question->node = raft_id(replica->raft);
        question->deadline = UINT64_MAX;
        (void)RB_INSERT(origin_tree, &replica->by_origin, question);
}

struct question *question_first(const struct replica *replica, enum waits_for waits, uint64_t number)
{
        struct question probe = { .number = number };

        return RB_NFIND(number_tree, (struct number_tree *)&replica->waiting[waits], &probe);
}

struct question *question_next(struct question *question)
{
        return RB_NEXT(number_tree, NULL, question);
}

struct question *question_forwarded(const struct replica *replica, const struct question_kind *kind, uint64_t number)
{
        struct question *question = question_first(replica, FOR_REPLY, number);

        if (!question || question->number != number || question->kind != kind)
                return NULL;
        return question;
}

void question_send_back(struct replica *replica, uint64_t node, const struct node_message *message)
{
        enum node_message_kind kind = NODE_ADMIN_REPLY;

        if (message->kind == NODE_FORWARD)
                kind = NODE_FORWARD_REPLY;
        else if (message->kind == NODE_READ)
                kind = NODE_READ_REPLY;
        replica_send(replica, node,
                     &(struct node_message){ .kind = kind,
                                             .id = message->id,
                                             .outcome = LOCK_NOT_LEADER,
                                             .admin_outcome = ADMIN_NOT_LEADER });
}

void question_retry(struct replica *replica, struct question *question)
{
        question->retry_at = replica->now + RETRY_MS;
        (void)question_queue(replica, question, FOR_LEADER);
}

/* --- deciding and forwarding --- */

/* True if the leader must not add another entry for this question's user yet. */
static bool must_put_off(struct replica *replica, const struct question *question)
{
        if (question->user == LAPS_NO_USER)
                return false;

        const uint64_t commit_index = raft_commit(replica->raft);
        const uint64_t uncommitted = raft_last(replica->raft) - commit_index;

        laps_note_commit(&replica->laps, commit_index);
        return !replica_may_decide(replica) ||
               !laps_may_take(&replica->laps, question->number, uncommitted, replica->now);
}

static void decide_questions(struct replica *replica)
{
        struct question *question, *next;

        RB_FOREACH_SAFE(question, number_tree, &replica->waiting[FOR_LEADER], next) {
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

        RB_FOREACH_SAFE(question, number_tree, &replica->waiting[FOR_LEADER], next) {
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

/* --- other events --- */

void questions_done(struct replica *replica)
{
        while (!RB_EMPTY(&replica->by_origin))
                question_drop(replica, RB_ROOT(&replica->by_origin));
}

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

void questions_sweep(struct replica *replica)
{
        struct question *question, *next;

        RB_FOREACH_SAFE(question, origin_tree, &replica->by_origin, next) {
                if (replica->now >= question->deadline)
                        question->kind->expire(replica, question);
                else if (question->kind->sweep)
                        question->kind->sweep(replica, question);
        }
}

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
                RB_FOREACH_SAFE(question, number_tree, &replica->waiting[waits], next) {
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

/* Abandons all questions of a client whose connection has closed. */
void replica_forget(struct replica *replica, uint64_t connection)
{
        struct question probe = { .node = ASKED_HERE, .origin.connection = connection };
        struct question *question = RB_NFIND(origin_tree, &replica->by_origin, &probe);

        while (question && question->node == ASKED_HERE && question->origin.connection == connection) {
                struct question *next = RB_NEXT(origin_tree, NULL, question);

                question_abandon(replica, question);
                question = next;
        }
}

size_t question_count(const struct replica *replica, const struct question_kind *kind)
{
        struct question *question;
        size_t count = 0;

        RB_FOREACH(question, origin_tree, (struct origin_tree *)&replica->by_origin)
                count += question->kind == kind;
        return count;
}

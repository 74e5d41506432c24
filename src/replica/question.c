/* question.c - the queues of the questions. question.h explains them.
 *
 * Each question is in two trees. One is the queue that it waits in, sorted by number. The other tree has all questions,
 * sorted by who asked, so that the questions of a closed connection are easy to find. */
#include "replica/question.h"

#include <assert.h>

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
        if (a->node != b->node)
                return compare(a->node, b->node);
        if (a->origin.connection != b->origin.connection)
                return compare(a->origin.connection, b->origin.connection);
        return compare(a->id, b->id);
}

static int compare_numbers(const struct question *a, const struct question *b)
{
        if (a->number != b->number)
                return compare(a->number, b->number);
        return compare(a->id, b->id);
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
        question->waits = FOR_LEADER;
        (void)RB_INSERT(origin_tree, &replica->by_origin, question);
        (void)RB_INSERT(number_tree, &replica->waiting[FOR_LEADER], question);
        /* A guest is an untrusted node, and may have only so many open questions. For any other node, the call does
         * nothing. */
        if (node != ASKED_HERE)
                guests_add_question(replica, node);
        return question;
}

void question_wait(struct replica *replica, struct question *question, enum waits_for waits, uint64_t number)
{
        assert(waits < FOR_END);
        RB_REMOVE(number_tree, &replica->waiting[question->waits], question);
        question->waits = waits;
        question->number = number;

        /* A question that is in no queue would never be answered. */
        const struct question *twin = RB_INSERT(number_tree, &replica->waiting[waits], question);
        assert(!twin);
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

struct question *question_head(struct replica *replica, enum waits_for waits)
{
        return RB_MIN(number_tree, &replica->waiting[waits]);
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

/* --- all questions --- */

void questions_done(struct replica *replica)
{
        while (!RB_EMPTY(&replica->by_origin))
                question_drop(replica, RB_ROOT(&replica->by_origin));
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
                if (question->kind == kind)
                        count++;
        return count;
}

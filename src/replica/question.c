/* question.c - the queues of the questions. question.h explains them.
 *
 * Each question is in two trees. One is the queue that it waits in, sorted by number. The other tree has all questions,
 * sorted by who asked, so that the questions of a closed connection are easy to find.
 *
 * The queue FOR_LEADER is fair between users (F7). The leader works through it in passes, called "laps". A lap has at
 * most one question of each user. In this queue, the number of a question is the lap to which it belongs. If one user
 * sends 1,000 requests, they fill the next 1,000 laps. A request of another user then joins the current lap, and does
 * not wait behind them. replica->lap is the current lap. */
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
        /* The open questions of each guest are counted. For a node that is no guest, the call does nothing. */
        if (node != 0)
                replica_count_guest(replica, node, 1);
        return question;
}

void question_wait(struct replica *replica, struct question *question, enum waits_for waits, uint64_t number)
{
        RB_REMOVE(number_tree, &replica->waiting[question->waits], question);
        question->waits = waits;
        question->number = number;
        (void)RB_INSERT(number_tree, &replica->waiting[waits], question);
}

/* Returns the lap for a new question: the lap after that of the same user's previous question, but not earlier than the
 * current lap. A question without a user gets lap 0, and so goes first. */
static uint64_t take_next_lap(struct replica *replica, const struct question *question)
{
        uint64_t *last = &replica->users[question->user].last_lap;

        if (question->user == 0)
                return 0;
        *last = MAX(*last + 1, replica->lap);
        return *last;
}

uint64_t question_queue(struct replica *replica, struct question *question, enum waits_for waits)
{
        question_wait(replica, question, waits,
                      waits == FOR_LEADER ? take_next_lap(replica, question) : replica->number_next++);
        return question->number;
}

/* Hashes a user to an index of replica->users, with the multiplier of FNV-1a. The index is never 0, which means "no
 * user". Users with the same hash count as one user in the laps. So do users who share an account, such as the users of
 * one guest. */
static unsigned hash_user(const struct replica *replica, const struct principal *principal)
{
        struct principal account = principal_account(principal);
        uint64_t hash = replica->settings.raft.seed;

        for (size_t i = 0; i < account.size; i++)
                hash = (hash ^ (uint8_t)account.text[i]) * UINT64_C(0x100000001b3);
        return 1 + (unsigned)((hash >> 32) % (ARRAY_SIZE(replica->users) - 1));
}

void question_share_leader(struct replica *replica, struct question *question, const struct principal *principal)
{
        question->user = hash_user(replica, principal);
        /* Users who compete for the leader are "in company", and has_capacity gives each a smaller share. */
        if (replica->last_user != 0 && replica->last_user != question->user)
                replica->company_until = replica->now + LIMIT_COMPANY_MS;
        replica->last_user = question->user;
        replica->users[question->user].questions++;
        (void)question_queue(replica, question, FOR_LEADER);
}

bool question_share_is_full(const struct replica *replica, const struct principal *principal)
{
        return replica->users[hash_user(replica, principal)].questions >= LIMIT_USER_QUESTIONS;
}

void question_drop(struct replica *replica, struct question *question)
{
        RB_REMOVE(origin_tree, &replica->by_origin, question);
        RB_REMOVE(number_tree, &replica->waiting[question->waits], question);
        if (question->node != 0)
                replica_count_guest(replica, question->node, -1);
        if (question->user != 0)
                replica->users[question->user].questions--;
        spares_put(&replica->spare_questions, question);
}

void question_answer(struct replica *replica, struct question *question, const struct lock_answer *told)
{
        if (question->node != 0) {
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

        return question && question->number == number && question->kind == kind ? question : NULL;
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

/* --- deciding and forwarding ---
 *
 * Each new entry has to wait for the commit of the entries before it. So the leader limits the uncommitted entries,
 * both in total and for each user (F7). A user has at most one entry in each lap, so it is enough to count laps. For
 * example, the last committed entry is from lap 100, and a user's share is 64 entries. Then the leader may decide the
 * questions up to lap 164. */

/* The ring entry_laps[] has the lap in which each recent entry was appended. This function looks up the last committed
 * entry there. If that entry came from no question, its slot still has an older lap, hence the MAX. */
static void update_committed_lap(struct replica *replica)
{
        const uint64_t lap = replica->entry_laps[raft_commit(replica->raft) % LIMIT_REQUESTS_AHEAD];

        replica->committed_lap = MAX(replica->committed_lap, lap);
}

/* True if the limits let the leader decide this question now. */
static bool has_capacity(const struct replica *replica, const struct question *question)
{
        uint64_t uncommitted = raft_last(replica->raft) - raft_commit(replica->raft);
        uint64_t share = replica->now < replica->company_until ? LIMIT_USER_AHEAD_IN_COMPANY : LIMIT_USER_AHEAD;

        /* If all entries are committed, the lap is not checked. The first question can be many laps ahead, as when its
         * user's earlier questions were dropped. It would then wait for a commit that never comes. */
        return replica_may_decide(replica) && uncommitted < LIMIT_REQUESTS_AHEAD &&
               (uncommitted == 0 || question->number <= replica->committed_lap + share);
}

void questions_ask(struct replica *replica)
{
        bool leads = raft_is_ready(replica->raft) && replica->damage == DAMAGE_NONE;
        bool may_forward = replica->leader != 0 && replica->leader != raft_id(replica->raft) && replica->leader_linked;
        struct question *question, *next;

        /* Reads that are forwarded in the same call share one message to the leader. Begin a new such batch. */
        replica->read_batch = 0;
        for (question = question_first(replica, FOR_LEADER, 0); question && (leads || may_forward); question = next) {
                if (leads && question->user != 0) {
                        update_committed_lap(replica);
                        if (!has_capacity(replica, question))
                                return;
                }
                next = question_next(question);
                replica->lap = MAX(replica->lap, question->number);
                if (leads)
                        question->kind->decide(replica, question);
                else if (replica->now >= question->retry_at)
                        question->kind->forward(replica, question);
                /* Note the lap for update_committed_lap. A question that added no entry counts with the one before. */
                replica->entry_laps[raft_last(replica->raft) % LIMIT_REQUESTS_AHEAD] = replica->lap;
        }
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

/* The order of the queues matters. FOR_INDEX comes first, because it has the answers for clients that have just got a
 * lock after a wait. The sooner such a client gets its answer, the sooner it releases the lock for the next waiter.
 * FOR_INDEX also comes last, because a question that is woken in another queue may move there, and may be ready at
 * once. */
void questions_wake(struct replica *replica)
{
        /* A read waits in FOR_START while this node's table may be outdated. That is so from the node's start until it
         * has caught up with a leader, and from the end of an idle time until the next heartbeat. If neither applies,
         * is_fresh is true, and all these reads are woken. Otherwise a read is woken only when its time limit has
         * passed. */
        bool is_fresh = replica->settled && raft_heartbeat_due(replica->raft) == 0;

        /* A damaged node answers nothing from its table (U5). It passes on only the leader's replies to renewals. Those
         * do not depend on the table, so they wait in FOR_INDEX with the number 0. */
        if (replica->damage != DAMAGE_NONE) {
                wake_up_to(replica, FOR_INDEX, 0);
                return;
        }
        wake_up_to(replica, FOR_INDEX, replica->applied);
        wake_up_to(replica, FOR_ROUND, raft_round_confirmed(replica->raft));
        wake_up_to(replica, FOR_COMMIT, replica->applied);
        wake_up_to(replica, FOR_START, is_fresh ? UINT64_MAX : replica->now);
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

/* The questions that were asked on this node go to the next leader (F3). For that, they return to the queue FOR_LEADER.
 * If this node was the leader, it drops the questions that other nodes forwarded, because those nodes send them again
 * themselves. A question that has the leader's answer already, and only waits FOR_INDEX, keeps that answer. */
void questions_leader_changed(struct replica *replica, bool was_leader)
{
        struct question *question, *next;

        replica->leader_linked = replica->leader != 0 && (replica->leader == raft_id(replica->raft) ||
                                                          raft_is_linked(replica->raft, replica->leader));
        for (enum waits_for waits = FOR_LEADER; waits <= FOR_COMMIT; waits++) {
                /* A follower has forwarded the questions in FOR_REPLY. A leader has begun all that have left
                 * FOR_LEADER. */
                const bool must_start_over = was_leader ? waits != FOR_LEADER : waits == FOR_REPLY;

                RB_FOREACH_SAFE(question, number_tree, &replica->waiting[waits], next) {
                        question->retry_at = 0;
                        question->goes_on = false; /* the next leader begins the work anew */
                        if (was_leader && question->node != 0)
                                question_drop(replica, question);
                        else if (must_start_over)
                                (void)question_queue(replica, question, FOR_LEADER);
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
        struct question probe = { .origin.connection = connection };
        struct question *question = RB_NFIND(origin_tree, &replica->by_origin, &probe), *next;

        for (; question && question->node == 0 && question->origin.connection == connection; question = next) {
                next = RB_NEXT(origin_tree, NULL, question);
                question_abandon(replica, question);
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

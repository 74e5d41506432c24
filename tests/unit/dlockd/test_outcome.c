/* dlockd/outcome: in which words a node tells clients how a request came out. */
#include "dlockd/clients/outcome.h"

#include <string.h>

#include "base/cleanup.h"
#include "dlockd/clients/page.h"
#include "unit/enum_kit.h"
#include "unit/suite.h"

static struct daemon node;
static struct lock_table *table;
static uint64_t cluster_ms;
static bool has_majority;

/* --- the replica of this node --- */

const struct lock_table *replica_table(const struct replica *replica)
{
        (void)replica;
        return table;
}

uint64_t replica_cluster_ms(const struct replica *replica)
{
        (void)replica;
        return cluster_ms;
}

struct raft *replica_raft(struct replica *replica)
{
        (void)replica;
        return NULL;
}

bool raft_has_quorum(const struct raft *raft)
{
        (void)raft;
        return has_majority;
}

const char *page_why_no_member(const struct daemon *daemon)
{
        (void)daemon;
        return NULL;
}

static void setup(void)
{
        table = lock_table_new();
        cluster_ms = 100000;
        has_majority = true;
}

static void teardown(void)
{
        lock_table_free(table);
}

/* Of a lock that ann held under token 12. */
static struct wire_result told(enum wire_type type, enum lock_outcome outcome)
{
        struct replica_answer answer = {
                .outcome = outcome, .token = 12, .index = 20, .until_cluster_ms = cluster_ms + 3210
        };
        struct wire_result result;

        ck_assert(client_id_set(&answer.owner, "ann", 3));
        outcome_of_change(&node, type, &answer, &result);
        ck_assert_uint_eq(result.index, 20);
        return result;
}

static void expect(enum wire_type type, enum lock_outcome asked, enum wire_outcome outcome, const char *owner,
                   const char *reason)
{
        struct wire_result result = told(type, asked);

        ck_assert_int_eq(result.outcome, outcome);
        ck_assert_str_eq(result.reason, reason);
        ck_assert_uint_eq(result.owner.size, strlen(owner));
        ck_assert_mem_eq(result.owner.text, owner, strlen(owner));
}

FIXTURE(setup, teardown)

TEST(lock_in_its_delay_has_no_owner_and_is_free_in_a_while)
{
        struct wire_result result = told(WIRE_PREEMPT, LOCK_DELAYED);

        ck_assert_uint_eq(result.free_in_ms, 3210);
        expect(WIRE_PREEMPT, LOCK_DELAYED, WIRE_NO, "", "free in 3.3 s (lock-delay after ann lost it)");
}

TEST(refusal_says_what_is_in_the_way)
{
        struct replica_answer answer = { .outcome = LOCK_HELD };
        struct wire_result result;

        expect(WIRE_PREEMPT, LOCK_HELD, WIRE_NO, "ann", "");
        expect(WIRE_PREEMPT, LOCK_TOO_SOON, WIRE_NO, "", "already granted within the period, to ann");
        expect(WIRE_BREAK, LOCK_GUEST, WIRE_REJECTED, "ann",
               "this host is a guest of the cluster: run the command on a member that is no guest");
        outcome_of_change(&node, WIRE_PREEMPT, &answer, &result);
        ck_assert_int_eq(result.outcome, WIRE_NO);
        ck_assert_str_eq(result.reason,
                         "it is free, but reserved for an earlier waiter that also waits for other locks");
}

TEST(end_of_a_session_is_told_by_what_was_asked)
{
        expect(WIRE_AWAIT, LOCK_ENDED, WIRE_NO, "ann", "the session or lease has ended");
        expect(WIRE_AWAIT, LOCK_BROKEN, WIRE_NO, "ann", "an operator broke the lock");
        expect(WIRE_AWAIT, LOCK_NO_SESSION, WIRE_NO, "ann",
               "no longer waiting: the session has ended, or the wait was given up");
        expect(WIRE_KEEP, LOCK_NO_SESSION, WIRE_NO, "ann",
               "an operator broke this lock: it becomes free when its lease expires");
        expect(WIRE_RENEW, LOCK_NO_SESSION, WIRE_NO, "ann",
               "no such session: it has ended, belongs to another client, or is a lease");
        expect(WIRE_PREEMPT, LOCK_NO_SESSION, WIRE_REJECTED, "ann",
               "no such session: it has ended, belongs to another client, or is a lease");
        expect(WIRE_BREAK, LOCK_NOT_ALONE, WIRE_REJECTED, "ann",
               "this lock shares a session or lease with others, so it can only be broken at once (--now)");
}

TEST(unknown_outcome_says_whether_there_was_a_majority)
{
        expect(WIRE_PREEMPT, LOCK_UNKNOWN, WIRE_UNKNOWN, "ann", "no answer in time: it may have happened or not");
        has_majority = false;
        expect(WIRE_PREEMPT, LOCK_UNKNOWN, WIRE_UNKNOWN, "ann",
               "the cluster lost its leader or its majority: it may have happened or not");
}

TEST(refusal_at_a_limit_names_the_limit_its_number_and_whose_it_is)
{
        static const struct {
                uint64_t token;
                const char *reason;
        } cases[] = {
                { LOCK_LIMIT_SESSIONS | LOCK_LIMIT_OF_USER,
                  "limit reached: a user may have at most 250000 sessions and leases" },
                { LOCK_LIMIT_PERIODS | LOCK_LIMIT_OF_USER,
                  "limit reached: a user may have at most 250000 locks with a period" },
                { LOCK_LIMIT_LOCKS, "limit reached: the cluster may have at most 4000000 locks, held or waited for" },
                { 0, "the cluster has reached its limit of locks, sessions or recent requests" }, /* an older leader */
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                const struct replica_answer answer = { .outcome = LOCK_FULL, .token = cases[i].token };
                struct wire_result result;

                outcome_of_change(&node, WIRE_PREEMPT, &answer, &result);
                ck_assert_int_eq(result.outcome, WIRE_REJECTED);
                ck_assert_str_eq(result.reason, cases[i].reason);
                ck_assert_uint_eq(result.token, 0);
        }
}

static void expect_cause_of_refusal(struct wire_result result, const char *name)
{
        bool refuses = result.outcome == WIRE_NO || result.outcome == WIRE_REJECTED;

        ck_assert_msg(refuses == (result.cause != DLOCK_CAUSE_NONE), "%s has the cause %d", name, result.cause);
}

TEST(each_refusal_has_a_cause)
{
        struct enum_value values[ENUM_VALUES_MAX];
        size_t count = enum_read("src/lock/outcome.h", "enum lock_outcome {", values);
        struct wire_result result;

        for (size_t i = 0; i < count && values[i].number < LOCK_ACCEPTED; i++)
                expect_cause_of_refusal(told(WIRE_PREEMPT, values[i].number), values[i].name);
        count = enum_read("src/replica/message.h", "enum admin_outcome {", values);
        for (size_t i = 0; i < count; i++) {
                outcome_of_admin(values[i].number, &result);
                expect_cause_of_refusal(result, values[i].name);
        }
}

TEST(refusal_by_a_rule_says_whether_the_client_came_over_tcp)
{
        struct wire_result result;

        outcome_of_change(&node, WIRE_PREEMPT, &(struct replica_answer){ .outcome = LOCK_FORBIDDEN }, &result);
        ck_assert_int_eq(result.cause, DLOCK_CAUSE_RULE_TCP);
        ck_assert_int_eq(told(WIRE_PREEMPT, LOCK_FORBIDDEN).cause, DLOCK_CAUSE_RULE);
}

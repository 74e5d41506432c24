/* The lock room: who may act for a client, what a retry is told, and the order of names. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

TEST(free_lock_is_granted_and_its_token_is_the_index)
{
        const struct lock_name name = name_of("a");
        struct lock_view view;

        index_next = 42;
        (void)hold("alice", "a");
        expect_owner("a", "alice", 42);
        ck_assert(lock_table_find(table, &name, &view));
        ck_assert_uint_eq(view.since_age_ms, 420);
}

static const struct {
        const char *first, *other;
        enum lock_outcome outcome;
} users[] = {
        /* A client belongs to a user of one host. */
        { "uid:998@web1.0000000a", "uid:998@web2.0000000b", LOCK_FOREIGN_CLIENT },
        { "uid:998@web1.0000000a", "uid:99@web1.0000000a", LOCK_FOREIGN_CLIENT },
        { "uid:998@web1.0000000a", "uid:998@renamed.0000000a", LOCK_ACCEPTED },
        { "uid:998@web1.0000000a", "uid:0@web2.0000000b", LOCK_ACCEPTED },
        /* Through a node that does not know yet that all are upgraded. */
        { "uid:998@web1.0000000a", "uid:998", LOCK_ACCEPTED },
        /* Root of a guest acts for the users of its host. */
        { "uid:998@shop.g0000007", "uid:0@shop.g0000007", LOCK_ACCEPTED },
        { "uid:998@shop.g0000007", "uid:0@shop.g0000008", LOCK_FOREIGN_CLIENT },
        { "uid:998@shop.g0000007", "uid:998", LOCK_FOREIGN_CLIENT },
        { "uid:998@shop.g0000007", "uid:0", LOCK_ACCEPTED },
        /* A guest acts for no client over TCP. */
        { "tcp", "uid:0@shop.g0000007", LOCK_FOREIGN_CLIENT },
        { "tcp", "uid:5", LOCK_ACCEPTED },
        /* A client from before users had a host is that user on every host. */
        { "uid:1", "uid:1@web1.0000000a", LOCK_ACCEPTED },
        { "uid:1", "uid:1@web2.0000000b", LOCK_ACCEPTED },
        { "uid:1", "uid:2@web1.0000000a", LOCK_FOREIGN_CLIENT },
        { "uid:1", "uid:2", LOCK_FOREIGN_CLIENT },
        { "uid:1", "uid:0", LOCK_ACCEPTED },
};

TEST_LOOP(client_belongs_to_its_first_user, 0, ARRAY_SIZE(users))
{
        const struct lock_request next = request_of(LOCK_CHANGE_PREEMPT, "alice", "b");
        uint64_t token = make(as(users[_i].first, request_of(LOCK_CHANGE_PREEMPT, "alice", "a")));

        ck_assert_int_eq(decide(as(users[_i].other, release_of("alice", "a", token))).outcome, users[_i].outcome);
        ck_assert_int_eq(decide(as(users[_i].other, next)).outcome, users[_i].outcome);
}

TEST(assigned_id_belongs_to_who_asked_for_it)
{
        const struct lock_request other = as("uid:2", request_of(LOCK_CHANGE_PREEMPT, "assigned", "b"));
        struct lock_client_view view;

        (void)make(request_of(LOCK_CHANGE_CLIENT, "assigned", NULL));
        ck_assert(lock_table_find_client(table, &other.client, &view));
        ck_assert_str_eq(view.principal, "uid:1");
        ck_assert_int_eq(decide(other).outcome, LOCK_FOREIGN_CLIENT);
}

TEST_LOOP(held_lock_is_refused_naming_the_owner_also_to_the_owner, 0, 2)
{
        uint64_t token = hold("alice", "a");
        const struct lock_decision no = decide(request_of(LOCK_CHANGE_PREEMPT, _i ? "alice" : "bob", "a"));

        ck_assert_int_eq(no.outcome, LOCK_HELD);
        ck_assert_str_eq(no.owner.text, "alice");
        ck_assert_uint_eq(no.token, token);
}

TEST(release_is_of_one_hold)
{
        uint64_t first = hold("alice", "a"), second;
        struct lock_request again = release_of("alice", "a", first);
        struct lock_decision no;

        (void)make(again);
        second = hold("alice", "a");
        no = decide(release_of("alice", "a", first));
        ck_assert_int_eq(no.outcome, LOCK_NOT_OWNER);
        ck_assert_str_eq(no.owner.text, "alice");
        ck_assert_uint_eq(no.token, second);
        /* The first answer again, but not under another token. */
        ck_assert_int_eq(decide(again).outcome, LOCK_REPEATED);
        again.token = second;
        ck_assert_int_eq(decide(again).outcome, LOCK_UNKNOWN);
        expect_owner("a", "alice", second);
}

/* The request has the handle of EARLIER, and the next number. */
static struct lock_request after(struct lock_request earlier, struct lock_request request)
{
        request.handle = earlier.handle;
        request.seq = earlier.seq + 1;
        return request;
}

TEST(retry_that_cannot_be_told_from_a_forgotten_one_is_not_known)
{
        const struct lock_request first = request_of(LOCK_CHANGE_PREEMPT, "alice", "a");

        ck_assert_int_eq(decide(after(first, first)).outcome, LOCK_UNKNOWN);
        (void)make(after(first, release_of("alice", "a", make(first))));
        ck_assert_int_eq(decide(first).outcome, LOCK_UNKNOWN);
        /* The same id for something else is no retry. */
        ck_assert_int_eq(decide(after(first, request_of(LOCK_CHANGE_PREEMPT, "alice", "b"))).outcome, LOCK_UNKNOWN);
}

TEST(results_are_forgotten_after_ten_minutes_of_cluster_time)
{
        const struct lock_request first = request_of(LOCK_CHANGE_PREEMPT, "alice", "a");
        const struct lock_change late = decide(request_of(LOCK_CHANGE_PREEMPT, "alice", "b")).change;
        const struct lock_moment moment = { .index = 2, .cluster_ms = 10 + LIMIT_REQUEST_KEPT_MS + 1 };
        uint64_t token = make(first);

        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_RESULTS), 1);
        lock_table_apply(table, &moment, &late);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_RESULTS), 1);
        ck_assert_int_eq(decide(after(first, release_of("alice", "a", token))).outcome, LOCK_UNKNOWN);
}

TEST(names_come_in_bytewise_order_by_prefix_and_after)
{
        static const char *const names[] = { "b", "a/2", "a", "a/1", "a0", "a/", "\xc3\xa4" };
        const char *expected[] = { "a/", "a/1", "a/2" };
        struct lock_view view = { .name = "", .name_size = 0 };

        for (size_t i = 0; i < ARRAY_SIZE(names); i++)
                (void)hold("alice", names[i]);
        for (size_t i = 0; i < ARRAY_SIZE(expected); i++) {
                ck_assert(lock_table_next(table, "a/", 2, view.name, view.name_size, view.token, &view));
                ck_assert_uint_eq(view.name_size, strlen(expected[i]));
                ck_assert_mem_eq(view.name, expected[i], view.name_size);
        }
        ck_assert(!lock_table_next(table, "a/", 2, view.name, view.name_size, view.token, &view));
        ck_assert(!lock_table_next(table, "zz", 2, "", 0, 0, &view));
        ck_assert_uint_eq(lock_table_lock_count(table), 7);
}

/* The lock room: sessions and leases, what hangs on them, and what becomes of it when they end. */
#include <check.h>
#include <stdio.h>

#include "unit/lock_kit.h"
#include "unit/suite.h"

FIXTURE(lock_setup, lock_teardown)

TEST(session_belongs_to_its_client_and_to_no_other)
{
        uint64_t session = open_session("alice", 5000);
        struct lock_request request = of_session(LOCK_RENEW, "bob", session);

        ck_assert_int_eq(decide(in_session("bob", "a", session)).outcome, LOCK_NO_SESSION);
        ck_assert_int_eq(decide(of_session(LOCK_CHANGE_CLOSE, "bob", session)).outcome, LOCK_NO_SESSION);
        request.seq = 0;
        ck_assert_int_eq(decide(request).outcome, LOCK_NO_SESSION);
        request = of_session(LOCK_RENEW, "alice", session);
        ck_assert_int_eq(decide(request).outcome, LOCK_RENEWED);
        ck_assert_int_eq(decide(as("uid:2", request)).outcome, LOCK_FOREIGN_CLIENT);
        /* Whoever counts on another time to live than it has would believe in it for too long. */
        request.ttl_ms = 5000;
        ck_assert_int_eq(decide(request).outcome, LOCK_RENEWED);
        request.ttl_ms = 5001;
        ck_assert_int_eq(decide(request).outcome, LOCK_OTHER_TTL);
        ck_assert_uint_eq(decide(request).token, 5000);
        ck_assert_int_eq(decide(of_session(LOCK_RENEW, "alice", session + 1)).outcome, LOCK_NO_SESSION);
}

TEST(closing_frees_all_and_is_answered_the_same_again)
{
        uint64_t session = open_session("alice", 5000);
        const struct lock_request close = of_session(LOCK_CHANGE_CLOSE, "alice", session);

        (void)make(in_session("alice", "a", session));
        (void)make(in_session("alice", "b", session));
        (void)hold("alice", "c");
        (void)make(close);
        ck_assert(!is_owned("a") && !is_owned("b") && is_owned("c"));
        ck_assert_int_eq(decide(close).outcome, LOCK_REPEATED);
        ck_assert_uint_eq(decide(close).token, session);
        ck_assert_int_eq(decide(of_session(LOCK_CHANGE_CLOSE, "alice", session)).outcome, LOCK_NO_SESSION);
        ck_assert_uint_eq(held_by("alice"), 1);
}

TEST(grant_that_is_pending_in_a_session_goes_with_it)
{
        uint64_t session = open_session("alice", 5000);

        (void)append(in_session("alice", "a", session));
        (void)append(of_session(LOCK_CHANGE_CLOSE, "alice", session));
        apply_next();
        ck_assert(is_owned("a"));
        apply_next();
        ck_assert(!is_owned("a"));
        ck_assert_uint_eq(lock_flight_adds(flight, LOCK_LIMIT_RESULTS), 0);
}

static void hold_many(const char *client, uint64_t session, unsigned count)
{
        for (unsigned i = 0; i < count; i++) {
                char name[32];

                /* In another order than that of the names. */
                (void)snprintf(name, sizeof(name), "many/%04u", (i * 7) % count);
                (void)make(in_session(client, name, session));
        }
}

TEST(one_that_holds_much_is_freed_in_parts_that_are_the_same_everywhere)
{
        uint64_t session = open_session("alice", 5000);
        struct lock_table *other = lock_table_new(), *mine = table;
        struct lock_change end = end_of(session, "alice");
        struct lock_session_view view;
        unsigned parts = 0;

        hold_many("alice", session, 300);
        load_all(table, other);
        expect_equal(table, other);
        while (lock_table_session_count(table) > 0) {
                size_t before = lock_table_lock_count(table);

                table = mine;
                apply(index_next, &end);
                table = other;
                apply(index_next++, &end);
                table = mine;
                expect_equal(table, other);
                ck_assert_uint_le(before - lock_table_lock_count(table), LIMIT_ENTRY_RECORDS / 2);
                parts++;
                if (lock_table_session_count(table) == 0)
                        break;
                ck_assert(lock_table_next_ended(table, 0, &view) && view.id == session && view.ended && view.held == lock_table_lock_count(table));
                ck_assert_int_eq(decide(in_session("alice", "new", session)).outcome, LOCK_NO_SESSION);
        }
        ck_assert_uint_gt(parts, 1);
        ck_assert_uint_eq(lock_table_lock_count(table), 0);
        ck_assert(!lock_table_next_ended(table, 0, &view));
        lock_table_free(other);
}

TEST(one_half_freed_comes_back_from_the_disk_half_freed)
{
        uint64_t session = open_session("alice", 5000);
        struct lock_session_view view;

        hold_many("alice", session, 60);
        expire(session, "alice");
        restart();
        ck_assert(lock_table_next_ended(table, 0, &view) && view.id == session);
        ck_assert_uint_eq(view.held, lock_table_lock_count(table));
        expire(session, "alice");
        ck_assert_uint_eq(lock_table_session_count(table), 0);
}

static struct lock_request once(const char *client, const char *lock, uint64_t period_ms, uint64_t cluster_ms)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, client, lock);

        request.period_ms = period_ms;
        request.cluster_ms = cluster_ms;
        return request;
}

TEST(time_without_a_leader_counts_for_periods_and_for_nothing_else)
{
        struct lock_request first = once("alice", "a", 5000, 0), second = once("bob", "a", 5000, 1000), other;
        uint64_t token = make(first);       /* at 10 ms */
        struct lock_period_view period;

        (void)give_back("alice", "a", token);
        lock_table_be_quiet(table, 2000);
        lock_table_grow_old(table, 20, 4000);
        lock_table_grow_old(table, 30, 3000);        /* it never falls */
        ck_assert_uint_eq(lock_table_age_ms(table, 20), 4000);
        restart();
        ck_assert_uint_eq(lock_table_age_ms(table, 1000), 4980);
        other = request_of(LOCK_CHANGE_PREEMPT, "carol", "c");
        other.cluster_ms = 1999;
        ck_assert_int_eq(decide(other).outcome, LOCK_QUIET);
        lock_table_be_quiet(table, 0);
        second.cluster_ms = 1029;
        ck_assert_int_eq(decide(second).outcome, LOCK_TOO_SOON);
        second.cluster_ms = 1030;
        ck_assert_int_eq(decide(second).outcome, LOCK_ACCEPTED);
        other = once("bob", "b", 5000, 1030);
        token = make(other);
        ck_assert(lock_table_find_period(table, &other.name, &period));
        ck_assert_uint_eq(period.age_ms, token * 10 + 3980);
        ck_assert_uint_eq(period.end_age_ms, token * 10 + 8980);
}

TEST(table_that_is_to_be_quiet_grants_nothing_and_frees_all)
{
        struct lock_request lease = lease_of("alice", "a", 7000), other = request_of(LOCK_CHANGE_PREEMPT, "bob", "b");
        uint64_t token = make(lease);

        ck_assert_uint_eq(lock_table_longest_ttl_ms(table), 7000);
        (void)open_session("alice", 3000);
        ck_assert_uint_eq(lock_table_longest_ttl_ms(table), 7000);
        lock_table_be_quiet(table, 500);
        restart();
        ck_assert_uint_eq(lock_table_longest_ttl_ms(table), 7000);
        ck_assert_uint_eq(lock_table_quiet_until(table), 500);
        other.cluster_ms = 499;
        ck_assert_int_eq(decide(other).outcome, LOCK_QUIET);
        ck_assert_int_eq(decide(lease).outcome, LOCK_REPEATED);
        ck_assert_int_eq(decide(release_of("alice", "a", token)).outcome, LOCK_ACCEPTED);
        other.cluster_ms = 500;
        ck_assert_int_eq(decide(other).outcome, LOCK_ACCEPTED);
}

TEST(grant_is_remembered_for_its_period_and_no_longer)
{
        struct lock_request request = once("alice", "a", 1000, 0);
        struct lock_period_view period;
        uint64_t token = make(request);

        restart();
        ck_assert(lock_table_find_period(table, &request.name, &period));
        ck_assert_uint_eq(period.token, token);
        ck_assert_uint_eq(period.age_ms, token * 10);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 1);
        for (unsigned i = 0; i < 100; i++)
                (void)make(request_of(LOCK_CHANGE_CANCEL, "bob", "x"));
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 0);
        ck_assert(!lock_table_find_period(table, &request.name, &period));
}

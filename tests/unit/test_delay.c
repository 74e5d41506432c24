/* The lock room: a lock that was lost is nobody's for a while, one that was given back is free at once. Cluster time is ten times the index. */
#include <check.h>

#include "unit/lock_kit.h"
#include "unit/suite.h"

static uint64_t lease(const char *client, const char *lock, uint32_t delay_ms)
{
        struct lock_request request = lease_of(client, lock, 5000);

        request.delay_ms = delay_ms;
        return make(request);
}

/* Of cluster time: how long the lock is nobody's as of now; 0: not at all. */
static uint64_t left(const char *lock)
{
        const struct lock_name name = name_of(lock);
        struct lock_delay_view delay;
        uint64_t now = (index_next - 1) * 10;

        return lock_table_find_delay(table, &name, now, &delay) ? delay.until_cluster_ms - now : 0;
}

static struct lock_decision try_at(const char *client, const char *lock, uint64_t cluster_ms)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, client, lock);

        request.cluster_ms = cluster_ms;
        return decide(request);
}

/* What is lost is a lock still. */
static size_t delay_count(void)
{
        return lock_table_count(table, LOCK_LIMIT_LOCKS) - lock_table_lock_count(table);
}

FIXTURE(lock_setup, lock_teardown)

static uint64_t share(const char *client, const char *lock, uint32_t delay_ms)
{
        struct lock_request request = lease_of(client, lock, 5000);

        request.slots = SLOTS_SHARED;
        request.delay_ms = delay_ms;
        request.cluster_ms = index_next * 10;
        return make(request);
}

/* However many come to wait, without a pause. */
TEST(who_tries_in_the_delay_is_told_so_while_others_come_to_wait)
{
        uint64_t token = lease("alice", "a", 700), until;
        struct lock_request wait = wait_of("bob", "a", 5000);

        expire(token, "alice");
        until = (index_next - 1) * 10 + 700;
        wait.cluster_ms = until - 1;
        (void)append(wait);
        ck_assert_int_eq(try_at("cid", "a", until - 1).outcome, LOCK_DELAYED);
        ck_assert_int_eq(try_at("cid", "a", until).outcome, LOCK_LATER);
}

/* Those who have it go on to. */
TEST(one_of_those_who_hold_it_together_delays_all_who_come_and_the_later_end_counts)
{
        uint64_t ann = share("ann", "a", 300), bob = share("bob", "a", 700), cid = share("cid", "a", 100);
        struct lock_request late = lease_of("dan", "a", 5000);

        late.slots = SLOTS_SHARED;
        late.cluster_ms = index_next * 10;
        (void)append_change(end_of(ann, "ann"));
        ck_assert_int_eq(decide(late).outcome, LOCK_LATER); /* it is about to be lost */
        apply_next();
        ck_assert_uint_eq(left("a"), 300);
        ck_assert_int_eq(decide(late).outcome, LOCK_DELAYED);
        expire(bob, "bob");
        ck_assert_uint_eq(left("a"), 700);
        ck_assert_uint_eq(delay_count(), 1);
        expire(cid, "cid");
        ck_assert_uint_eq(left("a"), 690);
        ck_assert_uint_eq(decide(late).token, bob);
        late.cluster_ms = index_next * 10 + 700;
        ck_assert_int_eq(decide(late).outcome, LOCK_ACCEPTED);
}

TEST(delay_comes_back_from_the_disk_and_is_forgotten_when_it_is_over)
{
        uint64_t token = lease("alice", "a", 500);

        expire(token, "alice");
        (void)lease("bob", "b", 400);
        restart();
        ck_assert_uint_eq(left("a"), 490);       /* by the time that another entry took */
        ck_assert_uint_eq(try_at("bob", "a", index_next * 10).token, token);
        expire(token + 2, "bob");
        ck_assert_uint_eq(left("b"), 400);   /* the session knew its delay still */
        ck_assert_uint_eq(lock_table_longest_ttl_ms(table), 5500);
        for (unsigned i = 0; i < 60; i++)
                (void)make(request_of(LOCK_CHANGE_CANCEL, "bob", "x"));
        ck_assert_uint_eq(delay_count(), 0);
}

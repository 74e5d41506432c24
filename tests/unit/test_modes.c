/* The lock room: locks that several hold together, shared or by so many as have slots; who may join them, and who waits. */
#include <check.h>
#include <stdio.h>

#include "unit/lock_kit.h"
#include "unit/suite.h"

static struct lock_request together(const char *client, uint16_t slots)
{
        return with_slots(slots, request_of(LOCK_CHANGE_PREEMPT, client, "a"));
}

static struct lock_request wait_together(const char *client, uint16_t slots)
{
        return with_slots(slots, wait_of(client, "a", 5000));
}

static const struct lock_name name_a = { .size = 1, .text = "a" };

static size_t holders(void)
{
        struct lock_view view;

        return lock_table_find(table, &name_a, &view) ? view.holders : 0;
}

static bool holds(const char *client)
{
        struct lock_view view;

        return lock_table_find_of(table, &name_a, client, 0, &view);
}

/* What the leader says when there is room for more than an entry lets in. */
static uint64_t grant(void)
{
        apply(index_next, &(struct lock_change){ .kind = LOCK_CHANGE_GRANT, .name = name_a,
                                                 .client = client_of("x"), .principal = principal_of("uid:1") });
        return index_next++;
}

static size_t due(void)
{
        static struct lock_waiter_view waiters[1000];

        return lock_table_find_due(table, &name_a, index_next * 10, sizeof(waiters) / sizeof(waiters[0]), waiters);
}

FIXTURE(lock_setup, lock_teardown)

TEST(shared_lock_has_a_bound)
{
        for (unsigned i = 0; i < LIMIT_SLOTS; i++)
                make(together("alice", SLOTS_SHARED));
        ck_assert_int_eq(decide(together("bob", SLOTS_SHARED)).outcome, LOCK_HELD);
}

/* Of many who come at once, as many get in as there is room for, without waiting for each other. */
TEST(grants_in_flight_count_for_slots)
{
        const struct lock_request alice = together("alice", 2), bob = together("bob", 2), cid = together("cid", 2);
        uint64_t at = append(alice);

        ck_assert_int_eq(decide(together("dan", 3)).outcome, LOCK_LATER);
        lock_flight_clear(flight);
        index_next = at;
        (void)append(alice);
        (void)append(bob);
        ck_assert_int_eq(decide(cid).outcome, LOCK_LATER);
        apply_next();
        ck_assert_int_eq(decide(cid).outcome, LOCK_LATER);
        apply_next();
        ck_assert_int_eq(decide(cid).outcome, LOCK_HELD);
}

TEST(one_entry_lets_in_one_and_the_leader_sees_to_the_others)
{
        uint64_t alice = make(together("alice", 0)), granted;
        struct lock_waiter_view waiter;

        make(wait_together("bob", SLOTS_SHARED));
        make(wait_together("cid", SLOTS_SHARED));
        make(wait_together("dan", SLOTS_SHARED));
        make(wait_together("eve", 0));
        make(wait_together("fay", SLOTS_SHARED));
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        granted = give_back("alice", "a", alice);
        expect_owner("a", "bob", granted);
        ck_assert_uint_eq(holders(), 1);
        ck_assert(lock_table_take_due(table));
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_str_eq(waiter.client, "cid");
        ck_assert_uint_eq(due(), 2);
        /* Whoever comes now does not get in between. */
        ck_assert_int_eq(decide(together("gil", SLOTS_SHARED)).outcome, LOCK_LATER);
        ck_assert_uint_eq(lock_table_granted(table, &name_a, waiter.id), 0);
        granted = grant();
        ck_assert_uint_eq(lock_table_granted(table, &name_a, waiter.id), granted);
        ck_assert_uint_gt(grant(), granted);
        ck_assert_uint_eq(holders(), 3);
        ck_assert_uint_eq(due(), 0);
        grant();                             /* nobody is to be let in: nothing happens */
        ck_assert_uint_eq(holders(), 3);
        ck_assert(!lock_table_next_held_up(table, NULL, index_next * 10, &waiter));
        ck_assert_int_eq(decide(together("gil", SLOTS_SHARED)).outcome, LOCK_HELD);
}

TEST(release_keep_and_break_are_of_one_hold)
{
        uint64_t alice = make(together("alice", 3)), bob = make(together("bob", 3));

        ck_assert_int_eq(decide(release_of("bob", "a", alice)).outcome, LOCK_NOT_OWNER);
        make(of_hold(LOCK_CHANGE_BREAK, "root", "a", bob));
        ck_assert(holds("alice"));
        ck_assert(!holds("bob"));
        ck_assert_int_eq(decide(of_hold(LOCK_CHANGE_BREAK, "root", "a", bob)).outcome, LOCK_NOT_OWNER);
        ck_assert_int_eq(decide(of_hold(LOCK_CHANGE_KEEP, "alice", "a", alice)).outcome, LOCK_ACCEPTED);
}

/* L1: it is nobody's for a while what one of them lost; who comes by then is told so, though there is room. */
/* Else nobody would get in while those who hold it close their sessions one after the other. */
TEST(session_that_ends_without_a_delay_keeps_nobody_from_sharing)
{
        uint64_t session = open_session("alice", 5000);

        (void)make(with_slots(SLOTS_SHARED, in_session("alice", "a", session)));
        (void)append(of_session(LOCK_CHANGE_CLOSE, "alice", session));
        ck_assert_int_eq(decide(together("bob", SLOTS_SHARED)).outcome, LOCK_ACCEPTED);
        lock_flight_clear(flight);
        (void)append_change(end_of(session, "alice"));
        ck_assert_int_eq(decide(together("bob", SLOTS_SHARED)).outcome, LOCK_ACCEPTED);
}

/* Who is behind one of its waiters, too. */
TEST(what_a_session_held_is_lost_before_its_waiters_leave)
{
        struct lock_request open = request_of(LOCK_CHANGE_OPEN, "alice", NULL);
        uint64_t carol = make(together("carol", 0)), session;

        open.ttl_ms = 5000;
        open.delay_ms = 1000;
        session = make(open);
        (void)make(with_slots(SLOTS_SHARED, waiting(in_session("alice", "a", session))));
        (void)make(waiting(in_session("alice", "a", session)));
        make(wait_together("dan", SLOTS_SHARED));
        give_back("carol", "a", carol);
        ck_assert(holds("alice") && !holds("dan"));
        expire(session, "alice");
        ck_assert_uint_eq(holders(), 0);
        ck_assert_uint_eq(queue_length("a"), 1);
}

/* A slot that is free when all is applied is not refused. */
TEST(who_may_have_what_is_about_to_be_free_is_not_refused)
{
        uint64_t alice = make(with_slots(2, lease_of("alice", "a", 5000)));

        make(together("bob", 2));
        ck_assert_int_eq(decide(together("cid", 2)).outcome, LOCK_HELD);
        (void)append_change(end_of(alice, "alice"));
        ck_assert_int_eq(decide(together("cid", 2)).outcome, LOCK_LATER);
        apply_next();
        ck_assert_int_eq(decide(together("cid", 2)).outcome, LOCK_ACCEPTED);
}

/* As from a database that gives them in another order than the one in which they were written. */
static void load_backwards(struct lock_table *other)
{
        struct lock_image images[300] = { 0 };
        size_t count = 0;

        while (lock_table_take_image(table, &images[count]))
                ck_assert_uint_lt(++count, 300);
        for (size_t i = count; i-- > 0; bytes_done(&images[i].body))
                ck_assert(load_image(other, &images[i], images[i].body.size));
        bytes_done(&images[count].body);
        ck_assert(lock_table_load_finish(other));
}

/* One entry may grant a session several locks, all under its index. How the session is taken apart hangs on no node's having been started since. */
TEST(what_one_entry_granted_a_session_is_freed_in_the_same_order_on_every_node)
{
        uint64_t alice = open_session("alice", 5000), bob = open_session("bob", 5000);
        const struct lock_moment moment = { .index = 1000, .cluster_ms = 10000 };
        const struct lock_change end = end_of(bob, "bob");
        struct lock_table *other = lock_table_new();
        struct lock_view a = { .token = 0 }, b = { .token = 0 };
        char name[16];

        (void)make(in_session("bob", "first", bob));
        for (unsigned i = 0; i < LOCK_FREED_PER_ENTRY; i++) {
                (void)snprintf(name, sizeof(name), "n%02u", (i * 7 + 3) % LOCK_FREED_PER_ENTRY);
                (void)make(in_session("alice", name, alice));
                (void)make(waiting(in_session("bob", name, bob)));
        }
        expire(alice, "alice");
        load_backwards(other);
        lock_table_apply(table, &moment, &end);
        lock_table_apply(other, &moment, &end);
        ck_assert_uint_eq(lock_table_lock_count(table), 1);
        ck_assert_uint_eq(lock_table_lock_count(other), 1);
        ck_assert(lock_table_next(table, "", 0, "", 0, 0, &a) && lock_table_next(other, "", 0, "", 0, 0, &b));
        ck_assert_str_eq(a.name, b.name);
        lock_table_free(other);
}

TEST(who_wants_to_share_it_once_in_a_period_is_not_told_too_early_that_it_may)
{
        struct lock_request alice = together("alice", SLOTS_SHARED), bob = together("bob", SLOTS_SHARED);
        uint64_t at;

        alice.period_ms = bob.period_ms = 5000;
        at = append(alice);
        ck_assert_int_eq(decide(bob).outcome, LOCK_LATER);
        apply_next();
        bob.cluster_ms = at * 10;
        ck_assert_int_eq(decide(bob).outcome, LOCK_TOO_SOON);
}

TEST(who_tries_to_share_it_is_told_of_who_is_first_while_others_come_to_wait)
{
        const struct lock_request dan = wait_together("dan", SLOTS_SHARED), eve = together("eve", SLOTS_SHARED);
        uint64_t id;

        make(together("alice", SLOTS_SHARED));
        id = make(wait_together("bob", 0));
        (void)append(dan);
        ck_assert_int_eq(decide(eve).outcome, LOCK_HELD);
        (void)append(release_of("bob", "a", id));
        ck_assert_int_eq(decide(eve).outcome, LOCK_LATER);
}

TEST(holds_and_waiters_come_back_from_the_disk)
{
        struct lock_view view;

        make(together("alice", 2));
        make(together("bob", 2));
        make(wait_together("cid", 2));
        make(wait_together("dan", SLOTS_SHARED));
        restart();
        ck_assert(lock_table_find(table, &name_a, &view));
        ck_assert_uint_eq(view.slots, 2);
        ck_assert_uint_eq(view.holders, 2);
        ck_assert_uint_eq(queue_length("a"), 2);
        ck_assert(lock_table_find_of(table, &name_a, "alice", 0, &view));
        give_back("alice", "a", view.token);
        ck_assert(holds("cid"));
        ck_assert_uint_eq(holders(), 2);
}

/* Somebody has edited the database: more than fit, or in two ways. */
TEST_LOOP(holds_that_cannot_be_are_refused, 0, 3)
{
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };
        struct lock_table *other = lock_table_new();
        bool all = true;

        make(together("alice", 2));
        make(together("bob", 2));
        while (lock_table_take_image(table, &image)) {
                if (image.kind == LOCK_IMAGE_SHARE && _i == 0)
                        image.body.data[image.body.size - 2] = (uint8_t)(3 + index_next++);  /* of another number each */
                if (image.kind == LOCK_IMAGE_SHARE && _i == 1)
                        image.body.data[image.body.size - 2] = 1;    /* no number of slots */
                if (image.kind == LOCK_IMAGE_SHARE && _i == 2)
                        image.body.data[image.body.size - 2] = 0;    /* alone, which is another table's */
                all = all && load_image(other, &image, image.body.size);
        }
        ck_assert(!all);
        bytes_done(&image.body);
        lock_table_free(other);
}

/* lock/apply and lock/look: waiters whose session has ended (W).
 *
 * One entry removes only some waiters of a large session. The others stay in their queues until later entries remove
 * them. No session of the simulator is that large. */
#include <check.h>

#include "base/cleanup.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

static uint64_t large_session;

/* Ann holds "a". Eve has a session with as many waiters for another lock as one entry removes. */
static void setup(void)
{
        lock_setup();
        (void)hold("ann", "a");
        (void)hold("ann", "other");
        large_session = open_session("eve", 5000);
        for (unsigned i = 0; i < LOCK_FREED_PER_ENTRY; i++)
                (void)make(waiting(in_session("eve", "other", large_session)));
}

static void queue_in_large_session(uint16_t slots)
{
        (void)make(with_slots(slots, waiting(in_session("eve", "a", large_session))));
}

static uint64_t queue_reader(const char *client)
{
        return make(with_slots(SLOTS_SHARED, wait_of(client, "a", 5000)));
}

/* Ends Eve's session, and releases "a" while her waiter is still in its queue. Returns the index of the release. */
static uint64_t end_session_and_release(void)
{
        size_t waiters = queue_length("a");

        expire(large_session, "eve");
        ck_assert_uint_eq(queue_length("a"), waiters);
        return give_back("ann", "a", 1);
}

FIXTURE(setup, lock_teardown)

TEST(release_passes_over_a_waiter_whose_session_has_ended)
{
        queue_in_large_session(0);
        (void)wait_for("bob", "a");
        expect_owner("a", "bob", end_session_and_release());
}

TEST(lock_stays_free_if_the_session_of_its_only_waiter_has_ended)
{
        queue_in_large_session(0);
        (void)end_session_and_release();
        ck_assert(!is_owned("a"));
}

TEST(writer_whose_session_has_ended_blocks_no_reader)
{
        struct lock_waiter_view due;
        uint64_t cid;

        (void)queue_reader("bob");
        queue_in_large_session(0);
        cid = queue_reader("cid");
        expect_owner("a", "bob", end_session_and_release());
        ck_assert(lock_table_take_due(table));
        ck_assert(lock_table_next_held_up(table, NULL, index_next * 10, &due));
        ck_assert_uint_eq(due.id, cid);
}

TEST(leader_proposes_no_grant_for_a_reader_whose_session_has_ended)
{
        const struct lock_name name = name_of("a");
        struct lock_waiter_view due[3];
        uint64_t cid, dan;

        (void)queue_reader("bob");
        cid = queue_reader("cid");
        queue_in_large_session(SLOTS_SHARED);
        dan = queue_reader("dan");
        expect_owner("a", "bob", end_session_and_release());
        ck_assert_uint_eq(lock_table_find_due(table, &name, index_next * 10, ARRAY_SIZE(due), due), 2);
        ck_assert_uint_eq(due[0].id, cid);
        ck_assert_uint_eq(due[1].id, dan);
}

/* The waiter and its lease have one id. */
TEST(end_of_a_waiting_lease_is_reported_once)
{
        uint64_t bob = wait_for("bob", "a");
        const uint64_t *settled;

        expire(bob, "bob");
        ck_assert_uint_eq(lock_table_settled(table, &settled), 1);
        ck_assert_uint_eq(settled[0], bob);
}

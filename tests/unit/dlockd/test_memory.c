/* dlockd/memory: when a node gives memory back. Time, the replica and the store are the test's. */
#include <check.h>

#include "dlockd/clients/clients.h"
#include "unit/suite.h"

static uint64_t applied;
static size_t results, connections;
static unsigned rests;

uint64_t replica_applied(const struct replica *replica)
{
        (void)replica;
        return applied;
}

const struct lock_table *replica_table(const struct replica *replica)
{
        (void)replica;
        return NULL;
}

size_t lock_table_count(const struct lock_table *table, enum lock_limit limit)
{
        (void)table;
        return limit == LOCK_LIMIT_RESULTS ? results : 0;
}

size_t connection_count(const struct connection_table *table)
{
        (void)table;
        return connections;
}

void replica_rest(struct replica *replica)
{
        (void)replica;
}

void store_rest(struct store *store)
{
        (void)store;
        rests++;
}

static void setup(void)
{
        applied = rests = 0;
        results = connections = 0;
}

static void pass(struct daemon *daemon, uint64_t ms)
{
        for (uint64_t end = daemon->now + ms; daemon->now < end; daemon->now += 50)
                daemon_memory_tick(daemon);
}

FIXTURE(setup, NULL)

TEST(memory_goes_back_once_after_a_load)
{
        struct daemon daemon = { .now = 1000 };

        applied = 5000;
        pass(&daemon, 500);
        ck_assert_uint_eq(rests, 0);
        pass(&daemon, 5000);
        ck_assert_uint_eq(rests, 1);
}

TEST(a_few_entries_do_not_keep_a_load_alive)
{
        struct daemon daemon = { .now = 1000 };

        for (unsigned second = 0; second < 20; second++) {
                applied += second < 10 ? 1000 : 5;
                pass(&daemon, 1000);
                ck_assert_uint_eq(rests, second >= 10);
        }
}

/* They may have asked only what changes nothing. */
TEST(memory_of_clients_that_left_goes_back)
{
        struct daemon daemon = { .now = 1000 };

        connections = 500;
        pass(&daemon, 5000);
        ck_assert_uint_eq(rests, 0);
        connections = 100;
        pass(&daemon, 5000);
        ck_assert_uint_eq(rests, 1);
}

/* No thread gets memory while the allocator looks at all that is free. */
TEST(a_node_with_millions_of_records_does_not_stop_for_it)
{
        struct daemon daemon = { .now = 1000 };

        applied = 5000;
        results = 4000000;
        pass(&daemon, 5000);
        ck_assert_uint_eq(rests, 0);
        results = 1000;
        pass(&daemon, 5000);
        ck_assert_uint_eq(rests, 1);
}

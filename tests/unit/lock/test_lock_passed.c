/* lock/look: a queue passes over the waiters whose period is used up, and visits each of them once (SAFETY.md F11). */
#include "lock/record.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define WAITERS 200U
#define HOUR_MS UINT64_C(3600000)

static uint64_t waiters[WAITERS];

static uint64_t wait_once_per(uint64_t period_ms)
{
        struct lock_request request = wait_of("worker", "job", 5000);

        request.period_ms = period_ms;
        return make(request);
}

/* From 1 to 101 hours, in no order. */
static uint64_t scatter_period(unsigned number)
{
        return (1 + (number + 50) * 37 % 101) * HOUR_MS;
}

/* A worker gets the lock, and so uses up the period of all waiters. Returns its token. */
static uint64_t fill_queue(void)
{
        const uint64_t token = hold("ann", "job");

        (void)wait_once_per(WAITERS * HOUR_MS);
        for (unsigned i = 0; i < WAITERS; i++)
                waiters[i] = wait_once_per(scatter_period(i));
        return give_back("ann", "job", token);
}

FIXTURE(lock_setup, lock_teardown)

TEST_LOOP(a_waiter_that_leaves_does_not_visit_the_others, 0, 2)
{
        const uint64_t token = fill_queue();
        struct session_record ended = { .ended = true }, *own[WAITERS];
        unsigned visited = 0;

        if (_i == 1)
                (void)give_back("worker", "job", token);
        (void)give_back("worker", "job", waiters[0]);

        /* A visit leaves a trace on a waiter whose session seems to have ended: it is put aside. */
        for (unsigned i = 3; i < WAITERS - 1; i++) {
                own[i] = lock_table_get_waiter(table, waiters[i])->session;
                lock_table_get_waiter(table, waiters[i])->session = &ended;
        }
        (void)give_back("worker", "job", waiters[1]);
        (void)give_back("worker", "job", waiters[WAITERS - 1]);
        for (unsigned i = 3; i < WAITERS - 1; i++) {
                visited += lock_table_get_waiter(table, waiters[i])->first.is_aside;
                lock_table_get_waiter(table, waiters[i])->session = own[i];
        }
        ck_assert_uint_eq(visited, 0);
}

/* Returns the first waiter whose period is over at this time, or 0. */
static uint64_t find_by_walk(uint64_t cluster_ms)
{
        for (unsigned i = 0; i < WAITERS; i++)
                if (waiters[i] != 0 && scatter_period(i) < cluster_ms)
                        return waiters[i];
        return 0;
}

TEST(a_waiter_that_was_passed_over_is_next_when_its_period_is_over)
{
        const struct lock_name name = name_of("job");

        (void)fill_queue();
        for (unsigned round = 0; round < WAITERS; round++) {
                uint64_t *leaver = &waiters[round * 73 % WAITERS];

                for (unsigned look = 0; look < 10; look++) {
                        const uint64_t cluster_ms = (round + look * look) % 23 * HOUR_MS + HOUR_MS / 2;
                        struct lock_waiter_view next = { .id = 0 };

                        (void)lock_table_find_next(table, &name, cluster_ms, &next);
                        ck_assert_uint_eq(next.id, find_by_walk(cluster_ms));
                }
                (void)give_back("worker", "job", *leaver);
                *leaver = 0;
        }
}

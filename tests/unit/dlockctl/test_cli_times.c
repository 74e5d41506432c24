/* The times that ADD-ONS.md derives in "A service runs on one host". */
#include <sys/wait.h>

#include "base/os/clock.h"
#include "dlockctl/hold/watchdog.h"
#include "dlockctl/lease/times.h"
#include "unit/suite.h"

static struct lease_times plan_service(uint32_t ttl_ms, int64_t kill_after_ms, uint32_t added_ms)
{
        const struct terms terms = { .ttl_ms = ttl_ms, .kill_after_ms = kill_after_ms, .lock_delay_ms = -1 };
        const char *service = times_write_service(added_ms);
        struct lease_times times;

        ck_assert_uint_eq(times_read_service(service), added_ms);
        ck_assert_int_eq(times_plan_service(&terms, service, &times), 0);
        return times;
}

TEST(the_lock_delay_of_a_service_covers_its_stop_with_any_ttl)
{
        for (uint32_t ttl_ms = DLOCK_TTL_MIN; ttl_ms <= 60000; ttl_ms += 100) {
                struct lease_times times = plan_service(ttl_ms, 1500, TIMES_SERVICE_TTL_MS);

                ck_assert_uint_eq(times.lock_delay_ms, times.grace_ms + times.margin_ms);
                ck_assert_uint_eq(times.grace_ms, ttl_ms < 5500 ? ttl_ms * 15 / 100 : 1500);
        }
}

TEST(the_promises_are_those_of_the_manual)
{
        static const uint32_t rows[][4] = { { 4000, 600, 1000, 7000 },
                                            { 10000, 1500, 5000, 14000 },
                                            { 60000, 9000, 37000, 74000 } };

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct lease_times times = plan_service(rows[i][0], rows[i][1], rows[i][0]);

                ck_assert_uint_eq(times_silence_ms(&times), rows[i][2]);
                ck_assert_uint_eq(times_takeover_ms(&times), rows[i][3]);
        }
}

TEST(a_job_never_gets_a_lease_that_is_shorter_than_its_stop_needs)
{
        static const uint32_t rows[][3] = { { 60000, 0, 30000 }, { 86400000, 0, 300000 }, { 86400000, 600000, 60000 } };

        for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
                struct lease_times times = { 30000, 8500, 6000, 1500 };

                times_lengthen_for_job(&times, rows[i][0], rows[i][1]);
                ck_assert(times.ttl_ms == rows[i][2] && times.grace_ms == 6000 && times.lock_delay_ms == 8500);
        }
}

TEST(the_watchdog_outlasts_a_pause_and_leaves_time_to_finish)
{
        ck_assert_uint_eq(watchdog_timeout_ms(1000, 9400, 1500), 6900);
        ck_assert_uint_eq(watchdog_timeout_ms(1000, 9400, 200), 6900);
        ck_assert_uint_eq(watchdog_timeout_ms(8400, 9400, 1500), 500);
        ck_assert_uint_eq(watchdog_timeout_ms(9400, 9400, 1500), 1);
}

TEST(the_kernel_ends_a_hold_that_hangs_before_it_has_killed_its_units)
{
        int status;

        ck_assert_uint_eq(watchdog_stop_ms(7900, 9400, 700), 9400);
        ck_assert_uint_eq(watchdog_stop_ms(9300, 9400, 700), 10000);
        ck_assert_uint_eq(watchdog_stop_ms(9400, 9400, 700), 0);
        if (fork() == 0) {
                /* clock_boottime_ms is virtual here. The monotonic clock is real, and lags only after a suspend. */
                watchdog_kill_at(clock_monotonic_ms() + 20);
                _exit(raise(SIGSTOP));
        }
        ck_assert(wait(&status) > 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

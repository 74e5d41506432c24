/* watchdog.c - computes when a hanging "dlockctl hold" is killed, and sets the kernel's timer for that. */
#include "watchdog.h"

#include <signal.h>
#include <stdbool.h>
#include <time.h>

#include "base/cleanup.h"

/* The time that systemd needs to start "dlockctl hold --finish" after it has killed this process. */
#define FINISH_MS 1500u

/* The watchdog should fire late, because a short pause of the host looks like a hang. But it must reserve some time for
 * --finish before kill_ms. That reserve is the grace, or FINISH_MS if that is longer. It never takes more than half of
 * the time that is left.
 *
 * For example, with a grace of 2 s and 8 s left, the watchdog fires after 6 s. With 3 s left, it fires after 1.5 s. */
uint64_t watchdog_timeout_ms(uint64_t now_ms, uint64_t kill_ms, uint32_t grace_ms)
{
        if (kill_ms <= now_ms)
                return 1; /* 0 would turn the watchdog off */

        const uint64_t left_ms = kill_ms - now_ms;
        const uint64_t reserve_ms = MAX(grace_ms, FINISH_MS);

        return left_ms - MIN(left_ms / 2, reserve_ms);
}

/* The timer fires at kill_ms, but always leaves the process time for one more iteration. A process that gets here after
 * kill_ms kills the units itself, so it needs no timer any more. */
uint64_t watchdog_stop_ms(uint64_t now_ms, uint64_t kill_ms, uint64_t iteration_ms)
{
        return now_ms < kill_ms ? MAX(kill_ms, now_ms + iteration_ms) : 0;
}

void watchdog_kill_at(uint64_t at_ms)
{
        const struct itimerspec at = { .it_value = { .tv_sec = (time_t)(at_ms / 1000),
                                                     .tv_nsec = (long)(at_ms % 1000) * 1000000 } };
        struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
        static timer_t timer;
        static bool has_timer;

        if (!has_timer)
                has_timer = timer_create(CLOCK_BOOTTIME, &event, &timer) == 0;
        if (has_timer)
                (void)timer_settime(timer, TIMER_ABSTIME, &at, NULL);
}

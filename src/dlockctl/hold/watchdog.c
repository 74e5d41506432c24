/* watchdog.c - the times at which a hold that hangs is killed, so that its units still stop in time. */
#include "watchdog.h"

#include <signal.h>
#include <stdbool.h>
#include <time.h>

#include "base/cleanup.h"

/* The time that systemd needs to start "dlockctl hold --finish" after it has killed the hold. */
#define FINISH_MS 1500u

/* A pause of the host looks like a hang. So the watchdog waits until the units would get SIGTERM anyway, and at least
 * for half of the time that is left. */
uint64_t watchdog_timeout_ms(uint64_t now_ms, uint64_t kill_ms, uint32_t grace_ms)
{
        uint64_t finish_ms = MAX(grace_ms, FINISH_MS), left_ms;

        if (kill_ms <= now_ms)
                return 1;
        left_ms = kill_ms - now_ms;
        return left_ms - MIN(left_ms / 2, finish_ms);
}

uint64_t watchdog_stop_ms(uint64_t now_ms, uint64_t kill_ms, uint64_t turn_ms)
{
        return now_ms < kill_ms ? MAX(kill_ms, now_ms + turn_ms) : 0;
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

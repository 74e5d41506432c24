/* wall_clock.c - preloaded: the time of day is another one, and nothing else is. WALL_CLOCK: seconds to add.
 * SUSPENDED names a file. The host was suspended for as many seconds as that has bytes.
 * SKIPPED does the same, but all clocks jump, as if the process had stood still.
 *
 * libfaketime changes the timers of timerfd_settime(2), too. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <time.h>

#include "preloaded.h"

/* With 32 bits, libc has another function for the wide time_t. */
#ifdef _TIME_BITS
#define CLOCK_GETTIME "__clock_gettime64"
#else
#define CLOCK_GETTIME "clock_gettime"
#endif

static time_t ahead(void)
{
        const char *seconds = getenv("WALL_CLOCK");

        return seconds ? strtoll(seconds, NULL, 10) : 0;
}

static time_t read_seconds(const char *variable)
{
        const char *file = getenv(variable);
        struct stat status;

        return file && stat(file, &status) == 0 ? (time_t)status.st_size : 0;
}

#pragma GCC visibility push(default)

int clock_gettime(clockid_t clock, struct timespec *now)
{
        static int (*next)(clockid_t, struct timespec *);
        int r;

        if (!next)
                find(CLOCK_GETTIME, &next);
        r = next(clock, now);
        if (r == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
                now->tv_sec += ahead() + read_seconds("SUSPENDED");
        if (r == 0 && clock == CLOCK_BOOTTIME)
                now->tv_sec += read_seconds("SUSPENDED");
        if (r == 0 && clock != CLOCK_PROCESS_CPUTIME_ID && clock != CLOCK_THREAD_CPUTIME_ID)
                now->tv_sec += read_seconds("SKIPPED");
        return r;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
        struct timespec precise;

        (void)zone;
        (void)clock_gettime(CLOCK_REALTIME, &precise);
        *now = (struct timeval){ .tv_sec = precise.tv_sec, .tv_usec = precise.tv_nsec / 1000 };
        return 0;
}

time_t time(time_t *ret_now)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_REALTIME, &now);
        if (ret_now)
                *ret_now = now.tv_sec;
        return now.tv_sec;
}

/* clocks.c - shifts the clocks of a program that preloads it.
 *
 * The file in $CLOCKS has two numbers: the milliseconds to add to the wall clock, and to the monotonic one. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S INT64_C(1000000000)

static int64_t read_shift_ms(clockid_t clock)
{
        const char *path = getenv("CLOCKS");
        const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
        char text[64] = "";
        char *rest;

        if (fd < 0)
                return 0;
        (void)!read(fd, text, sizeof(text) - 1);
        (void)close(fd);

        const int64_t wall_ms = strtoll(text, &rest, 10);

        if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE)
                return strtoll(rest, NULL, 10);
        return clock == CLOCK_REALTIME ? wall_ms : 0;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library uses reserved names */
int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
        int64_t shift_ms;

        /* A test changes the shift while the program is frozen, which may be between these two reads. */
        do {
                shift_ms = read_shift_ms(clock);
                if (syscall(SYS_clock_gettime, clock, ret_time) < 0)
                        return -1;
        } while (shift_ms != read_shift_ms(clock));

        const int64_t ns = ret_time->tv_sec * NS_PER_S + ret_time->tv_nsec + shift_ms * 1000000;

        *ret_time = (struct timespec){ .tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S };
        return 0;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the same */
int gettimeofday(struct timeval *restrict ret_time, void *restrict zone)
{
        struct timespec time = { 0 };
        const int r = clock_gettime(CLOCK_REALTIME, &time);

        (void)zone;
        *ret_time = (struct timeval){ .tv_sec = time.tv_sec, .tv_usec = time.tv_nsec / 1000 };
        return r;
}

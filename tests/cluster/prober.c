/* prober SERVERS LOCK: acquires and releases one lock through libdlock until it is killed.
 * For each grant, it prints when it asked and when it got the answer, in nanoseconds of CLOCK_MONOTONIC. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "dlock.h"

/* The failover is measured in an idle cluster. Without this pause, the probers would keep the nodes busy. */
#define PAUSE_US 2000

static uint64_t now_ns(void)
{
        struct timespec now;

        if (clock_gettime(CLOCK_MONOTONIC, &now) < 0)
                abort();
        return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static void expect_yes(struct dlock *dlock, int result, const struct dlock_answer *answer)
{
        if (result >= 0 && answer->outcome == DLOCK_YES)
                return;
        (void)fprintf(stderr, "prober: %s\n", result < 0 ? dlock_get_error(dlock) : answer->reason);
        exit(EXIT_FAILURE);
}

int main(int argc, char **argv)
{
        char error[512] = "usage: prober SERVERS LOCK";
        struct dlock *dlock;

        if (argc != 3 || dlock_new(&dlock, argv[1], error, sizeof(error)) < 0) {
                (void)fprintf(stderr, "prober: %s\n", error);
                return EXIT_FAILURE;
        }
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
        for (;;) {
                struct dlock_answer answer;
                uint64_t asked = now_ns();

                expect_yes(dlock, dlock_preempt(dlock, argv[2], &answer), &answer);
                (void)printf("%" PRIu64 " %" PRIu64 "\n", asked, now_ns());
                expect_yes(dlock, dlock_release_token(dlock, argv[2], answer.token, &answer), &answer);
                (void)usleep(PAUSE_US);
        }
}

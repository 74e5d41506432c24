/* with_fixed SERVERS preempt|extend|prolong TOKEN MS LOCK...: sends one request about a fixed lease.
 *
 * MS may be "never". "prolong" is an extension with only_longer.
 * Prints the outcome, the token, the milliseconds until the deadline of a yes, and the reason. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "dlock.h"

static int64_t find_left_ms(uint64_t deadline_ms)
{
        struct timespec now;

        if (deadline_ms == UINT64_MAX)
                return INT64_MAX;
        (void)clock_gettime(CLOCK_BOOTTIME, &now);
        return (int64_t)deadline_ms - now.tv_sec * INT64_C(1000) - now.tv_nsec / 1000000;
}

int main(int argc, char **argv)
{
        struct dlock_request request;
        struct dlock_answer answer;
        struct dlock *dlock;
        int r;

        if (argc < 6 || dlock_new(&dlock, argv[1], NULL, 0) < 0)
                return EXIT_FAILURE;
        request = (struct dlock_request){
                .operation = strcmp(argv[2], "preempt") == 0 ? DLOCK_OP_PREEMPT : DLOCK_OP_EXTEND,
                .only_longer = strcmp(argv[2], "prolong") == 0,
                .token = strtoull(argv[3], NULL, 10),
                .fixed_ms = strcmp(argv[4], "never") == 0 ? DLOCK_FIXED_NEVER : strtoull(argv[4], NULL, 10),
                .lock = argv[5],
                .further = (const char *const *)argv + 6,
                .further_count = (size_t)argc - 6,
                .note = "value",
                .timeout_ms = 60000,
        };
        r = dlock_ask(dlock, &request, &answer);
        if (r == 0)
                (void)printf("%s %" PRIu64 " %" PRId64 " %s\n", dlock_outcome_name(answer.outcome), answer.token,
                             find_left_ms(answer.deadline_ms), answer.reason);
        else
                (void)printf("invalid 0 0 %s\n", dlock_get_error(dlock));
        (void)dlock_free(dlock);
        return EXIT_SUCCESS;
}

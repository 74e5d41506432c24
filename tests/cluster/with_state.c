/* with_state SERVERS preempt|state|note LOCK TOKEN TEXT: sends one request, and prints its outcome and token.
 *
 * A preempt waits for a long lease, with TEXT as its state and "first" as its note. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dlock.h"

static struct dlock_request make_request(const char *operation, const char *lock, uint64_t token, const char *text)
{
        if (strcmp(operation, "state") == 0)
                return (struct dlock_request){
                        .operation = DLOCK_OP_STATE, .lock = lock, .token = token, .state = text
                };
        if (strcmp(operation, "note") == 0)
                return (struct dlock_request){ .operation = DLOCK_OP_NOTE, .lock = lock, .token = token, .note = text };
        return (struct dlock_request){ .operation = DLOCK_OP_PREEMPT,
                                       .lock = lock,
                                       .ttl_ms = 3600000,
                                       .wait_ms = 600000,
                                       .note = "first",
                                       .state = text };
}

int main(int argc, char **argv)
{
        struct dlock_request request;
        struct dlock_answer answer;
        struct dlock *dlock;
        int r;

        if (argc != 6 || dlock_new(&dlock, argv[1], NULL, 0) < 0)
                return EXIT_FAILURE;
        request = make_request(argv[2], argv[3], strtoull(argv[4], NULL, 10), argv[5]);
        r = dlock_ask(dlock, &request, &answer);
        if (r == 0)
                (void)printf("%s %" PRIu64 "\n", dlock_outcome_name(answer.outcome), answer.token);
        else
                (void)fprintf(stderr, "%s\n", dlock_get_error(dlock));
        (void)dlock_free(dlock);
        return r == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

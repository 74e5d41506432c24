#include "period_reset.h"

#include <poll.h>

/* The period and the lease of the grant that replaces the unused one. */
#define RESET_PERIOD_MS 1000
#define RESET_TTL_MS 10000

bool period_reset(struct lease *lease, uint64_t token, const char **ret_reason)
{
        const struct dlock_request request = { .operation = DLOCK_OP_PREEMPT,
                                               .lock = lease->lock,
                                               .ttl_ms = RESET_TTL_MS,
                                               .period_ms = RESET_PERIOD_MS,
                                               .slots = lease->terms->slots,
                                               .note = "resets --once-per after a command that could not be run",
                                               .pid = lease->pid };
        uint64_t until_ms = clock_boottime_ms() + (lease->tool->timeout_ms ?: DLOCK_TIMEOUT_DEFAULT);
        struct dlock_answer answer;

        for (;;) {
                int r = lease_ask(lease, &request, &answer);

                *ret_reason = lease_explain_failure(lease, r, &answer);
                if (r < 0 || !answer_is_yes_or_no(&answer))
                        return false;
                if (answer.outcome == DLOCK_YES)
                        return lease_release(lease, answer.token, LEASE_NO_SESSION, LEASE_USUAL_TIMEOUT, ret_reason);

                /* Without a holder or a lock-delay, the refusal is due to the period, and has the token of the last
                 * grant. If that is a later grant, it has already replaced this one. */
                const bool is_too_soon = !answer.owner && answer.free_in_ms == 0;

                if (is_too_soon && answer.token > token)
                        return true;
                if (clock_boottime_ms() >= until_ms)
                        return false;
                (void)poll(NULL, 0, RESET_PERIOD_MS / 10);
        }
}

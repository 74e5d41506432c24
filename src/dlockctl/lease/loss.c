/* loss.c - asks the cluster until a lost hold is gone, and then for the rest of its lock-delay.
 *
 * Both questions are a SHOW, which lists the holds whose tokens are above after_token. The first question starts just
 * below the lost token. So while that hold exists, it comes first, and answer->token is its token. */
#include "loss.h"

#include "base/os/clock.h"

#define ANSWER_TIMEOUT_MS 1000
/* The answer to SHOW has the lock-delay only if it lists no holders. A shared lock may still have some, so the request
 * asks for those after the highest token. UINT64_MAX itself has another meaning in the protocol. */
#define AFTER_ALL_HOLDERS (UINT64_MAX - 1)
#define KILL_LEAD_MS_MAX 250U

void loss_ask(struct loss *loss, const struct lease *lease, uint64_t token)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW,
                                               .lock = lease->lock,
                                               .after_token = loss->is_gone ? AFTER_ALL_HOLDERS : token - 1,
                                               .timeout_ms = ANSWER_TIMEOUT_MS };

        if (!lease->dlock || loss->request_id != 0 || clock_boottime_ms() < loss->ask_at_ms)
                return;

        const int64_t id = dlock_submit(lease->dlock, &request);

        loss->request_id = id > 0 ? (uint64_t)id : 0;
        loss->token = token;
        loss->delay_ms = lease->times->lock_delay_ms;
        loss->ask_at_ms = clock_boottime_ms() + LOSS_ASK_MS;
}

bool loss_hear(struct loss *loss, const struct dlock_answer *answer)
{
        /* Another holder may have lost the lock too, with a longer lock-delay. This hold relies only on its own. */
        uint32_t left_ms = MIN(answer->free_in_ms, loss->delay_ms);

        if (answer->id != loss->request_id)
                return false;
        loss->request_id = 0;
        /* A token is the log index of its grant, so a node with a lower index has not seen this hold yet. The hold is
         * gone only if a node has seen it, and no longer lists it. */
        if (!answer_is_yes_or_no(answer) || answer->index < loss->token || answer->token == loss->token)
                return true;
        loss->is_gone = true;
        if (answer->count > 0)
                loss->ask_at_ms = 0; /* ask at once for the page after these holders */
        else
                loss->free_ms = MIN(loss->free_ms ?: UINT64_MAX, clock_boottime_ms() + left_ms);
        return true;
}

/* SIGKILL comes a little before the lock-delay ends, so that the processes have time to die. For example, a service has
 * a grace of 1.5 s and a margin of 0.5 s, so its lock-delay is 2 s. SIGKILL comes half a margin early, after 1.75 s.
 * The service thus gets its whole grace even if the news of the loss takes 0.25 s to arrive. */
uint64_t loss_kill_ms(const struct loss *loss, const struct lease_times *times)
{
        return loss->free_ms != 0 ? loss->free_ms - MIN(times->margin_ms / 2, KILL_LEAD_MS_MAX) : UINT64_MAX;
}

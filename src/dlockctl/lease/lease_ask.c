#include "lease_ask.h"

#include <errno.h>

#include "lease.h"

/* How often the clock is checked while the wait for an answer has a deadline. */
#define END_CHECK_MS 100

/* waiting_for() calls this in place of poll(2). */
static int pause_or_give_up(struct waiting *waiting, int timeout_ms)
{
        struct lease *lease = waiting->data;

        if (clock_boottime_ms() >= lease->end_ms)
                return -ECANCELED;
        lease->pause(lease, lease->end_ms == UINT64_MAX ? timeout_ms : END_CHECK_MS);

        const bool must_withdraw = lease->gives_up && lease->asks_to_queue;

        /* If the library cannot withdraw the request, the next pause tries again. */
        if (must_withdraw && dlock_give_up(lease->dlock, waiting->id) == 0)
                lease->asks_to_queue = false;
        return 0;
}

/* A command that waits in order to stand in for the holder says at once for whom it waits. */
static bool announces_waits(const struct lease *lease)
{
        if (!lease->is_run)
                return true;
        /* A job says it only to a terminal or the journal, because cron would mail the line. */
        return lease->may_take_over && lease_is_heard();
}

int lease_ask(struct lease *lease, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        struct waiting *waiting = &lease->waiting;

        lease->asks_to_queue = request->wait_ms > 0;
        lease->end_ms = UINT64_MAX;

        /* The other fields of *waiting stay, because they remember what was printed for earlier requests. */
        waiting->tool = lease->tool;
        waiting->terms = lease->terms;
        waiting->dlock = lease->dlock;
        waiting->lock = lease->lock;
        waiting->tells_at_once = announces_waits(lease) && lease->asks_to_queue;
        waiting->is_run = lease->is_run;
        waiting->pause = lease->pause ? pause_or_give_up : NULL;
        waiting->data = lease;
        return waiting_for(waiting, request, ret_answer);
}

const char *lease_explain_failure(const struct lease *lease, int r, const struct dlock_answer *answer)
{
        if (r == -ECANCELED)
                return "a signal ended the wait for a server";
        return r < 0 ? dlock_get_error(lease->dlock) : answer->reason;
}

void lease_pause(struct lease *lease, uint64_t until_ms)
{
        lease->asks_to_queue = false;
        while (!lease->gives_up) {
                const uint64_t left_ms = time_until_ms(until_ms);

                if (left_ms == 0)
                        return;
                (void)dlock_process(lease->dlock);
                lease->pause(lease, (int)left_ms);
        }
}

void lease_want_again(struct lease *lease)
{
        lease->gives_up = false;
}

/* --- releasing --- */

static enum release_outcome judge_release(const struct dlock_answer *answer)
{
        if (answer->outcome == DLOCK_YES)
                return RELEASE_DONE;
        if (answer->outcome == DLOCK_NO)
                return RELEASE_NOT_HELD;
        if (answer->outcome == DLOCK_UNKNOWN || answer->outcome == DLOCK_UNREACHABLE)
                return RELEASE_UNANSWERED;
        return RELEASE_FAILED;
}

static struct release_result send_release(struct lease *lease, struct dlock_request request, uint32_t timeout_ms)
{
        struct dlock_answer answer;

        request.timeout_ms = timeout_ms;
        const int r = lease_ask(lease, &request, &answer);

        return (struct release_result){
                .outcome = r < 0 ? RELEASE_FAILED : judge_release(&answer),
                .reason = lease_explain_failure(lease, r, &answer),
        };
}

static struct release_result release_each_lock(struct lease *lease, uint64_t token, uint32_t timeout_ms)
{
        struct release_result total = { .outcome = RELEASE_NOT_HELD };

        for (size_t i = 0; i <= lease->terms->extra_lock_count; i++) {
                const char *lock = terms_lock_of(lease->terms, lease->lock, i);
                const struct dlock_request request = request_release(lock, token, lease->ending);
                const struct release_result result = send_release(lease, request, timeout_ms);

                if (!release_has_succeeded(result))
                        return result;
                if (result.outcome == RELEASE_DONE)
                        total.outcome = RELEASE_DONE;
                total.reason = result.reason;
        }
        return total;
}

struct release_result lease_try_release(struct lease *lease, uint64_t token, uint64_t session, uint32_t timeout_ms)
{
        lease->gives_up = true; /* tells lease->pause that the locks are no longer wanted */
        if (session == LEASE_NO_SESSION)
                return release_each_lock(lease, token, timeout_ms);

        const struct dlock_request close_session = { .operation = DLOCK_OP_CLOSE, .session = session };

        return send_release(lease, close_session, timeout_ms);
}

bool lease_release(struct lease *lease, uint64_t token, uint64_t session, uint32_t timeout_ms, const char **ret_reason)
{
        const struct release_result result = lease_try_release(lease, token, session, timeout_ms);

        if (ret_reason)
                *ret_reason = result.reason;
        return release_has_succeeded(result);
}

#include "lease_ask.h"

#include <errno.h>

#include "lease.h"

/* How often the clock is checked while the wait for an answer has a deadline. */
#define END_CHECK_MS 100

/* A command that waits in order to stand in for the holder says at once for whom it waits. */
static bool announces_waits(const struct lease *lease)
{
        if (!lease->is_run)
                return true;
        /* A job says it only to a terminal or the journal, because cron would mail the line. */
        return lease->may_take_over && lease_is_heard();
}

/* The other fields of lease->waiting stay, because they remember what was printed for earlier requests. */
static void prepare_request(struct lease *lease, const struct dlock_request *request)
{
        struct waiting *waiting = &lease->waiting;

        lease->asks_to_queue = request->wait_ms > 0;
        lease->end_ms = LEASE_NO_END;

        waiting->tool = lease->tool;
        waiting->terms = lease->terms;
        waiting->dlock = lease->dlock;
        waiting->lock = lease->lock;
        waiting->tells_at_once = announces_waits(lease) && lease->asks_to_queue;
        waiting->is_run = lease->is_run;
}

/* If the library cannot withdraw the request, asks_to_queue stays set, so this is tried again after the next sleep. */
static void leave_queue(struct lease *lease)
{
        const int r = dlock_give_up(lease->dlock, lease->waiting.id);

        if (r == 0)
                lease->asks_to_queue = false;
}

static int wait_for_answer(struct lease *lease, struct dlock_answer *ret_answer)
{
        for (;;) {
                const struct waiting_progress progress = waiting_advance(&lease->waiting, ret_answer);

                if (progress.is_over)
                        return progress.error;
                if (clock_boottime_ms() >= lease->end_ms)
                        return -ECANCELED;

                /* Only during this call can the command set gives_up and end_ms. */
                lease->pause(lease, lease->end_ms == LEASE_NO_END ? progress.sleep_ms : END_CHECK_MS);
                if (lease->gives_up && lease->asks_to_queue)
                        leave_queue(lease);
        }
}

int lease_ask(struct lease *lease, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        prepare_request(lease, request);
        /* Without a callback, nothing can shorten the wait. */
        if (!lease->pause)
                return waiting_for(&lease->waiting, request, ret_answer);

        const int r = waiting_send(&lease->waiting, request);

        if (r < 0)
                return r;
        return wait_for_answer(lease, ret_answer);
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

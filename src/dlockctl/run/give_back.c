/* give_back.c - the parent or the watcher releases the locks of a dead guardian, under its client id (run.h). */
#include "run.h"

/* Finds the session with which the guardian waits in the queue, or LEASE_NO_SESSION. Returns false if the cluster does
 * not tell, and *ret_reason then says why. */
static bool find_queued_session(const struct run_plan *plan, struct dlock *dlock, uint64_t *ret_session,
                                const char **ret_reason)
{
        struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = plan->lock, .consistent = 1 };
        struct dlock_answer answer;

        *ret_session = LEASE_NO_SESSION;
        do {
                int r = dlock_ask(dlock, &request, &answer);

                *ret_reason = r < 0 ? dlock_get_error(dlock) : answer.reason;
                if (r < 0 || !answer_is_yes_or_no(&answer))
                        return false;
                for (size_t i = 0; i < answer.count; i++) {
                        if (strcmp(answer.rows[i].owner, plan->client) == 0)
                                *ret_session = answer.rows[i].session;
                        request.after_token = answer.rows[i].token;
                }
        } while (*ret_session == LEASE_NO_SESSION && answer.more);
        return true;
}

static struct release_result release_locks(const struct run_plan *plan, struct lease *lease)
{
        const uint64_t token = atomic_load(&plan->shared->token);
        uint64_t session = atomic_load(&plan->shared->session);
        const char *reason;

        if (token != 0)
                return lease_try_release(lease, token, session, LEASE_USUAL_TIMEOUT);

        /* Without a token, the dead guardian may still be in the queue, and could be granted the lock. So its session
         * is looked up and closed. That also releases a lock that it got meanwhile. */
        if (plan->terms.wait_ms != 0 && !find_queued_session(plan, lease->dlock, &session, &reason))
                return (struct release_result){ .outcome = RELEASE_FAILED, .reason = reason };

        const struct release_result result = lease_try_release(lease, LEASE_ANY_TOKEN, session, LEASE_USUAL_TIMEOUT);

        /* There was nothing to release, but the guardian's request may still be on its way to the leader. */
        if (result.outcome == RELEASE_NOT_HELD)
                return (struct release_result){ .outcome = RELEASE_FAILED, .reason = "the lock may still be granted" };
        return result;
}

bool run_give_back(const struct run_plan *plan, char *text, size_t size)
{
        struct lease lease = {
                .tool = plan->tool,
                .terms = &plan->terms,
                .lock = plan->lock,
                .label = plan->label,
                .times = &plan->times,
                .ending = atomic_load(&plan->shared->ending),
        };

        if (tool_make_handle(plan->tool, plan->client, &lease.dlock, text, size) < 0)
                return false;

        const struct release_result result = release_locks(plan, &lease);

        (void)snprintf(text, size, "%s", result.reason);
        (void)dlock_free(lease.dlock);
        return release_has_succeeded(result);
}

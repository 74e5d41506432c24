#include "refusal.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "callers.h"
#include "dlockctl/lost_holder.h"
#include "dlockctl/user_text.h"
#include "lease.h"

/* The timeout of a question whose answer only improves a message. */
#define DETAILS_TIMEOUT_MS 2000

/* Returns false if no node answers. */
static bool ask_for_details(struct lease *lease, enum dlock_operation operation, const char *lock,
                            struct dlock_answer *ret_answer)
{
        const struct dlock_request request = { .operation = operation, .lock = lock, .timeout_ms = DETAILS_TIMEOUT_MS };

        return lease_ask(lease, &request, ret_answer) >= 0 && answer_is_yes_or_no(ret_answer);
}

struct conclusion refusal_explain_skip(struct lease *lease)
{
        PHRASE_SCOPE; /* frees the temporary strings on return */
        const uint64_t period_ms = lease->terms->period_ms;
        struct dlock_answer answer;
        const bool knows_last_run =
                ask_for_details(lease, DLOCK_OP_LAST_GRANT, lease->lock, &answer) && answer.count > 0;

        if (!knows_last_run || answer.rows->held_ms >= period_ms)
                return conclusion_make(EXIT_SUCCESS, "%s: skipped: the last run began less than %s ago", lease->label,
                                       words_duration(period_ms));

        /* The last run may have had a shorter period than this one. expires_ms is what is left of that. */
        const uint64_t age_ms = answer.rows->held_ms;
        const uint64_t left_ms = MIN(period_ms - age_ms, (uint64_t)answer.rows->expires_ms);

        return conclusion_make(EXIT_SUCCESS, "%s: skipped: the last run began %s ago; the next one can begin in %s",
                               lease->label, words_duration(age_ms), words_duration(left_ms));
}

/* Takes an answer to DLOCK_OP_SHOW. Returns a temporary string that says who holds the lock, or how long its lock-delay
 * lasts. Returns NULL if the lock is free. */
static const char *describe_lock(const struct lease *lease, const char *lock, const struct dlock_answer *shown)
{
        USER_TEXT_LEND(lease->dlock); /* describing the holder may need further requests on this connection */
        char holder[WAITING_TEXT_BYTES], delay[80];

        if (shown->count == 0 && shown->free_in_ms > 0)
                return phrase("%s is %s", lock, tool_free(shown, delay));
        if (shown->count == 0)
                return NULL;
        lease_tell_holder(lock, shown->rows, lease->terms->slots, holder, sizeof(holder));

        const char *lost_host = lost_holder_describe(shown->rows);
        const char *advice = callers_advise_holder(lease->tool, shown);

        if (lost_host)
                return phrase("%s; %s%s", holder, lost_host, advice);
        return phrase("%s%s", holder, advice);
}

/* Names the holder of each lock that is held. If it finds none, it falls back on the reason of the refusal. */
static struct conclusion name_holders(struct lease *lease, const struct dlock_answer *refusal)
{
        PHRASE_SCOPE;
        const int code = refusal->timed_out ? LEASE_EXIT_TIMED_OUT : LEASE_EXIT_HELD;
        /* This is a copy, because the next request overwrites the reason. */
        const char *reason = phrase("%s", refusal->reason[0] != '\0' ? refusal->reason : "another client held it");
        char *holders = "";

        for (size_t i = 0; i <= lease->terms->extra_lock_count; i++) {
                const char *lock = terms_lock_of(lease->terms, lease->lock, i);
                const bool is_message_full = strlen(holders) + 1 >= WAITING_TEXT_BYTES;
                struct dlock_answer shown;

                /* A command that no longer wants the locks must not be delayed. */
                if (is_message_full || lease->gives_up)
                        break;
                if (!ask_for_details(lease, DLOCK_OP_SHOW, lock, &shown))
                        break;

                const char *description = describe_lock(lease, lock, &shown);

                if (description)
                        phrase_join(&holders, "; ", description);
        }
        if (holders[0] == '\0')
                return conclusion_make(code, "%s: %s", lease->label, reason);
        return conclusion_make(code, "%s", holders);
}

static struct conclusion explain_lock_delay(const struct lease *lease, const struct dlock_answer *refusal)
{
        char buffer[80];
        const char *delay = refusal->reason[0] != '\0' ? refusal->reason : tool_free(refusal, buffer);

        if (lease->is_run)
                return conclusion_make(LEASE_EXIT_HELD, "%s is %s", lease->lock, delay);
        return conclusion_make(LEASE_EXIT_HELD, "%s cannot be acquired yet, %s", lease->lock, delay);
}

static struct conclusion explain_cause(struct lease *lease, const struct dlock_answer *refusal)
{
        const bool has_several_locks = lease->terms->extra_lock_count > 0;
        const bool is_in_lock_delay = refusal->free_in_ms > 0;
        const bool is_held = refusal->owner != NULL;

        if (is_in_lock_delay && !has_several_locks)
                return explain_lock_delay(lease, refusal);
        if (refusal->cause == DLOCK_CAUSE_TOO_SOON)
                return refusal_explain_skip(lease);
        if (is_in_lock_delay || is_held || refusal->timed_out)
                return name_holders(lease, refusal);
        /* The lock is free, but reserved for a waiter that also waits for other locks. */
        if (lease->terms->wait_ms == 0)
                return conclusion_make(LEASE_EXIT_HELD, "%s: %s%s", lease->label,
                                       has_several_locks ? "one of them: " : "", refusal->reason);
        /* The wait has ended before its time, for example because it was given up or its session ended. */
        return conclusion_make(LEASE_EXIT_UNKNOWN, "%s: %s%s", lease->label, lease->is_run ? "nothing was run: " : "",
                               refusal->reason);
}

/* People who know flock(1) expect --timeout to wait for the lock, so the message points them to --wait. */
static void add_timeout_hint(struct conclusion *conclusion, uint32_t timeout_ms)
{
        PHRASE_SCOPE;
        const char *duration = timeout_ms % 1000 == 0 ? phrase("%u", timeout_ms / 1000) : phrase("%ums", timeout_ms);

        text_add(conclusion->text, sizeof(conclusion->text),
                 "; --timeout limits only the wait for the cluster: to wait for the lock, write --wait=%s", duration);
}

struct conclusion refusal_explain(struct lease *lease, const struct dlock_answer *refusal)
{
        const bool has_timeout_without_wait = lease->tool->timeout_ms != 0 && lease->terms->wait_ms == 0;
        struct conclusion conclusion = explain_cause(lease, refusal);

        if (lease->is_run && has_timeout_without_wait && conclusion.code == LEASE_EXIT_HELD)
                add_timeout_hint(&conclusion, lease->tool->timeout_ms);
        return conclusion;
}

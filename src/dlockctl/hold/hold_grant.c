#include "hold_grant.h"

#include "base/os/clock.h"
#include "hold.h"

int hold_begin_renewals(struct hold *hold, const struct dlock_answer *answer)
{
        const uint32_t time_to_stop_ms = hold->times.grace_ms + hold->times.margin_ms;
        const int r = dlock_hold_new(&hold->hold, hold->lease.dlock, answer, time_to_stop_ms, NULL, NULL);

        return r < 0 ? r : dlock_hold_renew_often(hold->hold);
}

enum grant_result hold_use_grant(struct hold *hold, const struct dlock_answer *answer)
{
        hold->record.token = answer->token;
        /* Several locks are released together, by closing their session. */
        hold->record.session = hold->options->terms.extra_lock_count > 0 ? answer->session : 0;
        if (hold_begin_renewals(hold, answer) < 0) {
                (void)tool_fail(LEASE_EXIT_FAILED, "%s", dlock_get_error(hold->lease.dlock));
                return GRANT_NOT_RENEWED;
        }
        if (!hold_may_start(hold) || hold_decide_to_pass_on(hold))
                return GRANT_DECLINED;
        hold->record.deadline_ms = dlock_hold_get_deadline(hold->hold);
        hold->record.margin_ms = hold->times.margin_ms;
        if (hold->stopped_by || dlock_hold_get_state(hold->hold) == DLOCK_LOST)
                return GRANT_UNUSABLE;
        /* The units of the service can start only while the gate, a link to the record's file, exists. */
        if (!hold_write_record(hold) || !hold_open_gate(hold))
                return GRANT_UNUSABLE;
        hold->granted_at_ms = clock_boottime_ms();
        return GRANT_IN_USE;
}

void hold_release_grant(struct hold *hold, uint32_t timeout_ms)
{
        hold->hold = dlock_hold_free(hold->hold);
        (void)lease_release(&hold->lease, hold->record.token, hold->record.session, timeout_ms, NULL);
        hold_remove_record(hold);
        hold->record.token = 0;
}

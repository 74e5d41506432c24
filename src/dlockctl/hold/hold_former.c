/* hold_former.c - releases a lock that the previous process of this hold unit has left behind (ADD-ONS.md V8).
 *
 * That process stopped all its units, but reached no majority to release the lock. It left its record in /run, so this
 * process can safely release the lock under the old client id.
 *
 * A new leader may give the lease its whole time again. Without this release, the cluster would say for that time that
 * the service runs here, and no host could start it. */
#include "hold.h"

void hold_former_begin(struct hold *hold)
{
        if (hold_read_former(hold, &hold->former.record))
                (void)tool_make_handle(hold->tool, hold->former.record.client, &hold->former.dlock, NULL, 0);
}

/* hold_wait calls this each time. It sends the request or checks for its answer, until the outcome is certain. */
void hold_former_release(struct hold *hold)
{
        const struct hold_record *record = &hold->former.record;
        const struct dlock_request release_lock = request_release(record->lock, record->token, (struct run_end){ 0 });
        /* The record has a session only if the process held several locks. Closing it releases them all. */
        const struct dlock_request close_session = { .operation = DLOCK_OP_CLOSE, .session = record->session };
        char state[SERVICE_STATE_BYTES];
        const struct dlock_request tell_cause = { .operation = DLOCK_OP_STATE,
                                                  .lock = record->lock,
                                                  .token = record->token,
                                                  .state = hold_cause_format_cut_off(state) };
        const struct dlock_request *release = record->session ? &close_session : &release_lock;
        struct dlock *dlock = hold->former.dlock;
        struct dlock_answer answer;

        if (!dlock)
                return;
        if (!hold->former.is_asked)
                hold->former.is_asked = dlock_submit(dlock, hold->former.has_told_cause ? release : &tell_cause) >= 0;
        (void)dlock_process(dlock);
        if (dlock_next(dlock, &answer) <= 0)
                return;
        hold->former.is_asked = false;
        if (answer.outcome == DLOCK_UNKNOWN || answer.outcome == DLOCK_UNREACHABLE)
                return;
        if (!hold->former.has_told_cause) {
                hold->former.has_told_cause = true;
                hold->former.is_asked = dlock_submit(dlock, release) >= 0;
                (void)dlock_process(dlock);
                return;
        }
        hold_remove_former(hold);
        hold->former.dlock = dlock_free(dlock);
}

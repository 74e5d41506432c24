/* hold_former.c - releases the lock of the unit's former process, which could not reach a majority (V8).
 *
 * A new leader gives each lease its whole time again. Without this release, the cluster would say for that time that
 * the service runs here, and no host could start it. The former process has stopped all its units, so this is safe. */
#include "hold.h"

void hold_former_begin(struct hold *hold)
{
        char error[ERROR_BYTES];

        if (hold_read_former(hold, &hold->former.record))
                (void)tool_make_handle(hold->tool, hold->former.record.client, &hold->former.dlock, error,
                                       sizeof(error));
}

void hold_former_release(struct hold *hold)
{
        const struct hold_record *record = &hold->former.record;
        const struct dlock_request release_lock = request_release(record->lock, record->token, (struct run_end){ 0 });
        const struct dlock_request close_session = { .operation = DLOCK_OP_CLOSE, .session = record->session };
        struct dlock *dlock = hold->former.dlock;
        struct dlock_answer answer;

        if (!dlock)
                return;
        if (!hold->former.is_asked)
                hold->former.is_asked = dlock_submit(dlock, record->session ? &close_session : &release_lock) >= 0;
        (void)dlock_process(dlock);
        if (dlock_next(dlock, &answer) <= 0)
                return;
        hold->former.is_asked = false;
        if (answer.outcome == DLOCK_UNKNOWN || answer.outcome == DLOCK_UNREACHABLE)
                return;
        hold_remove_former(hold);
        hold->former.dlock = dlock_free(dlock);
}

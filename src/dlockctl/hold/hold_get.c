/* hold_get.c - acquires the lock, however long that takes. */
#include <errno.h>
#include <sys/random.h>

#include "base/clock.h"
#include "dlockctl/lease/notify.h"
#include "hold.h"

/* Between two tries after an error, plus or minus a fifth, so that clients do not ask all at once. */
#define TRY_MS 1000
/* For a request that has no answer yet when a signal comes. */
#define LEAVE_MS 2000

static uint64_t next_try_ms(void)
{
        uint32_t number = 0;

        (void)!getrandom(&number, sizeof(number), GRND_NONBLOCK);
        return clock_boottime_ms() + TRY_MS * 4 / 5 + number % (TRY_MS * 2 / 5);
}

static void tell_systemd(const struct hold *hold)
{
        if (*hold->lease.waiting.told)
                (void)notify(hold->systemd, "STATUS=waits: %s", hold->lease.waiting.told);
}

void hold_pause(struct lease *lease, int timeout_ms)
{
        struct hold *hold = lease->data;

        if (!lease->unwanted)
                tell_systemd(hold);
        hold_wait(hold, timeout_ms < 0 ? UINT64_MAX : clock_boottime_ms() + (uint64_t)timeout_ms);
        if (!hold->stopped_by || lease->unwanted)
                return;
        lease->unwanted = true;
        lease->end_ms = clock_boottime_ms() + LEAVE_MS;
}

/* The last line names the holder, also if it did when the wait began. */
static void tell_why_not(struct hold *hold)
{
        struct lease *lease = &hold->lease;
        bool is_refusal = lease->code == LEASE_EXIT_HELD || lease->code == LEASE_EXIT_TIMED_OUT;

        if (hold->stopped_by || !*lease->text)
                return;
        if ((waiting_is_news(&lease->waiting, lease->text) || lease->code == LEASE_EXIT_TIMED_OUT) && !(is_refusal && hold->tool->quiet))
                (void)tool_fail(0, "%s", lease->text);
        tell_systemd(hold);
}

/* -1: from now on the lease is renewed. Else the exit status. */
static int take(struct hold *hold, const struct dlock_answer *answer)
{
        int code = LEASE_EXIT_UNKNOWN;
        const char *ignored;

        hold->record.token = answer->token;
        hold->record.session = hold->tool->further_count > 0 ? answer->session : 0;
        if (dlock_hold_new(&hold->hold, hold->lease.dlock, answer, hold->times.grace_ms + hold->times.margin_ms, NULL, NULL) < 0) {
                code = tool_fail(LEASE_EXIT_FAILED, "%s", dlock_get_error(hold->lease.dlock));
        } else {
                hold->record.deadline_ms = dlock_hold_get_deadline(hold->hold);
                hold->record.margin_ms = hold->times.margin_ms;
                if (!hold->stopped_by && dlock_hold_get_state(hold->hold) != DLOCK_LOST && hold_write_record(hold))
                        return -1;
        }
        hold->hold = dlock_hold_free(hold->hold);
        (void)lease_release(&hold->lease, hold->record.token, hold->record.session, LEAVE_MS, &ignored);
        hold_remove_record(hold);
        hold->record.token = 0;
        return code;
}

/* Waits in the queue until end_ms. -1: acquired. Else the exit status. */
static int try_once(struct hold *hold, uint64_t end_ms)
{
        uint64_t now_ms = clock_boottime_ms(), wait_ms = end_ms == UINT64_MAX ? DLOCK_WAIT_FOREVER : end_ms > now_ms ? end_ms - now_ms : 0;
        struct lease *lease = &hold->lease;
        struct dlock_answer answer;
        int r = 0;

        if (bound_look(&hold->bound)) {
                r = lease_get(lease, wait_ms, &answer);
        } else {
                lease->code = LEASE_EXIT_FAILED;
                (void)snprintf(lease->text, sizeof(lease->text), "%s", hold->bound.problem);
        }
        if (r > 0)
                return take(hold, &answer);
        hold->hopeless = r < 0 && r != -ECANCELED;
        tell_why_not(hold);
        return lease->code;
}

int hold_get(struct hold *hold)
{
        const struct tool *tool = hold->tool;
        uint64_t end_ms = tool->tries ? 0 : tool->wait_ms == 0 || tool->wait_ms == DLOCK_WAIT_FOREVER ? UINT64_MAX : clock_boottime_ms() + tool->wait_ms;
        int code;

        for (;;) {
                uint64_t next_ms = next_try_ms();

                code = try_once(hold, end_ms);
                if (code < 0 || hold->hopeless)
                        return code;
                if (next_ms >= end_ms)
                        next_ms = end_ms;
                while (!hold->stopped_by && clock_boottime_ms() < next_ms)
                        hold_wait(hold, next_ms);
                if (hold->stopped_by)
                        return 128 + hold->stopped_by;
                if (clock_boottime_ms() >= end_ms)
                        return code;
        }
}

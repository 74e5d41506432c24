#include "own_turn.h"

#include <poll.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/os/clock.h"
#include "base/phrase.h"
#include "format/note.h"
#include "holders.h"
#include "need.h"
#include "status.h"

/* Waits up to PAUSE_S for the answer to the submitted request. Returns false if none has come. */
static bool await_answer(struct dlock *dlock, struct dlock_answer *ret_answer)
{
        struct pollfd ready = { .fd = dlock_get_fd(dlock), .events = POLLIN };
        uint64_t end = clock_monotonic_ms() + UINT64_C(1000) * PAUSE_S;

        for (uint64_t now = clock_monotonic_ms(); now < end; now = clock_monotonic_ms()) {
                (void)dlock_process(dlock);
                if (dlock_next(dlock, ret_answer) == 1)
                        return true;
                (void)poll(&ready, 1, (int)MIN(end - now, (uint64_t)dlock_get_timeout(dlock)));
        }
        return false;
}

/* An access rule has refused the lock. Returns when it no longer does, or the reboot is cancelled. */
static void wait_for_rule(const struct this_host *self, struct stall *stall, const char *refusal)
{
        const struct dlock_request request = { .operation = DLOCK_OP_TEST_RULE, .lock = self->settings->lock };
        struct dlock_answer answer;

        do {
                PHRASE_SCOPE;

                stall_report_if_overdue(stall, refusal, /* after_ms= */ 0);
                (void)sleep(1);
        } while (need_exists() && dlock_ask(self->dlock, &request, &answer) == 0 && DLOCK_IS_FORBIDDEN(&answer));
}

/* Shows whether a holder is late. This also breaks the turns of hosts that were removed from the cluster. */
static void check_holders(const struct this_host *self, struct stall *stall)
{
        PHRASE_SCOPE;
        struct holders holders;

        stall_withdraw(stall); /* A wait for other hosts is no trouble of this one. */
        const char *failure = holders_read_and_prune(self, &holders);
        if (failure)
                status_show(failure);
        else if (holders.late_message)
                status_show(holders.late_message);
        else
                status_show("waits for its turn");
}

bool own_turn_acquire(const struct this_host *self, struct stall *stall, uint64_t *ret_token)
{
        struct dlock_request request = { .operation = DLOCK_OP_PREEMPT,
                                         .lock = self->settings->lock,
                                         .note = need_describe(),
                                         .slots = self->settings->hosts,
                                         .wait_ms = DLOCK_WAIT_FOREVER };
        struct dlock_answer answer = { .outcome = DLOCK_UNKNOWN };

        status_show("waits for its turn");
        const int64_t id = dlock_submit(self->dlock, &request);
        while (id > 0 && !await_answer(self->dlock, &answer))
                check_holders(self, stall);

        const char *failure = status_describe_failure(self->dlock, id < 0 ? (int)id : 0, &answer);
        if (!failure && answer.outcome == DLOCK_YES) {
                *ret_token = answer.token;
                return true;
        }
        if (failure)
                status_show(failure);
        if (DLOCK_IS_FORBIDDEN(&answer))
                wait_for_rule(self, stall, failure);
        else
                (void)sleep(PAUSE_S);
        return false;
}

void own_turn_publish_patience(const struct this_host *self, uint64_t token)
{
        char state[NOTE_BYTES];
        struct dlock_request request = {
                .operation = DLOCK_OP_STATE, .lock = self->settings->lock, .token = token, .state = state
        };
        struct dlock_answer answer;

        note_format_patience(self->settings->patience_ms, state);
        if (self->settings->patience_ms != LIMIT_REBOOT_PATIENCE_MS)
                (void)dlock_ask(self->dlock, &request, &answer);
}

void own_turn_release(const struct this_host *self, uint64_t token)
{
        for (;;) {
                PHRASE_SCOPE;
                struct dlock_answer answer;
                const int r = dlock_release_token(self->dlock, self->settings->lock, token, &answer);
                const char *failure = status_describe_failure(self->dlock, r, &answer);

                if (!failure)
                        break;
                status_show_and_pause(failure);
        }
        (void)unlink(REBOOT_PENDING);
}

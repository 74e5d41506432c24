/* period.c - decodes the field period_ms of a request, and copies the due time of a job into a request.
 *
 * Version 1.1.0 packed several things into period_ms, and programs rely on that encoding (see dlock.h):
 *   preempt   the period, and the flag DLOCK_PERIOD_AT_BEGIN
 *   begin     the period, and the DLOCK_RUN_ flags for the kind of the run
 *   release   no period, but how the run has ended
 * The functions here translate these values into the fields of the protocol. In all of them, the parameter "asked" is
 * the program's request, and "request" is the library's copy that will be sent. */
#include <errno.h>

#include "libdlock/internal.h"

#define RUN_KIND_FLAGS (DLOCK_RUN_EVERY | DLOCK_RUN_UNTIL_SUCCESS | DLOCK_RUN_ONCE_FOR)

/* Translates the DLOCK_RUN_ flags of a begin into the RUN_ flags of the protocol. DLOCK_RUN_ONCE_FOR implies
 * RUN_UNTIL_SUCCESS. */
static uint16_t decode_run_kind(uint64_t bits)
{
        return (uint16_t)((bits & DLOCK_RUN_EVERY ? RUN_EVERY : 0) |
                          (bits & DLOCK_RUN_UNTIL_SUCCESS ? RUN_UNTIL_SUCCESS : 0) |
                          (bits & DLOCK_RUN_ONCE_FOR ? RUN_ONCE_FOR | RUN_UNTIL_SUCCESS : 0));
}

/* In a release, period_ms says how the run has ended. This function decodes it. An unknown value is no error and gives
 * 0, because older programs may leave any period in that field. */
static uint16_t decode_run_end(const struct dlock_request *asked)
{
        int details = (asked->signaled ? RUN_SIGNALED : 0) | (asked->killed_processes ? RUN_KILLED_PROCESSES : 0);
        uint64_t value = asked->period_ms;

        if (value == DLOCK_RUN_STOPPED)
                return RUN_STOPPED;
        /* The value is DLOCK_RUN_EXITED plus the exit status, so the exit status is in its lowest byte. */
        if (value >= DLOCK_RUN_EXITED && value < DLOCK_RUN_STOPPED)
                return (uint16_t)(RUN_EXITED | details | (uint8_t)value);
        /* With DLOCK_PERIOD_UNUSED, the holder says that it never began its work. */
        return value == DLOCK_PERIOD_UNUSED ? RUN_UNUSED : 0;
}

int request_set_period(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        bool begins = asked->operation == DLOCK_OP_BEGIN;
        uint64_t period_ms = asked->period_ms & ~(begins ? RUN_KIND_FLAGS : DLOCK_PERIOD_AT_BEGIN);

        if (asked->operation == DLOCK_OP_RELEASE)
                request->run = decode_run_end(asked);
        /* A begin must have a period, and a preempt may have one. No other operation has a period. */
        if (!begins && (asked->operation != DLOCK_OP_PREEMPT || asked->period_ms == 0))
                return 0;
        if (!limit_period_is_valid(period_ms))
                return set_error(dlock, -EINVAL, "invalid period: expected %d ms to 366 days", DLOCK_PERIOD_MIN);
        /* A preempt sends its flag as a part of period_ms. A begin sends its flags in the field "run". */
        request->period_ms = begins ? period_ms : asked->period_ms;
        if (begins)
                request->run = decode_run_kind(asked->period_ms) | (asked->unrecorded ? RUN_UNRECORDED : 0);
        return 0;
}

/* True for a preempt whose period does not start with the grant, but with a later begin. */
bool request_period_is_at_begin(const struct request *request)
{
        return request->operation == DLOCK_OP_PREEMPT && (request->period_ms & PERIOD_AT_BEGIN);
}

int request_set_due(struct dlock *dlock, const struct dlock_request *asked, struct request *request)
{
        const struct dlock_due *due = asked->due;
        struct dlock_request described = *asked;

        if (!due)
                return set_error(dlock, -EINVAL, "missing due time: expected a struct dlock_due");
        /* The protocol sends the schedule as the note of the holder. */
        described.note = due->schedule;
        const int r = holder_describe(dlock, &described, request);
        if (r < 0)
                return r;
        request->token = asked->token;
        /* Some fields of struct dlock_due belong only to certain values of due->kind (dlock.h), and must be read only
         * for those. A program built before 1.3.0 passes a shorter struct, without "id", the time zone and has_timer.
         * Reading those fields for every kind would read past its end. */
        request->due = (struct lock_due){
                .start = { .before_wall_ms = due->kind == DLOCK_DUE_RUN ? due->before_wall_ms : 0,
                           .due_wall_ms = due->due_wall_ms,
                           .next_wall_ms = due->next_wall_ms,
                           .now_wall_ms = due->now_wall_ms,
                           .until_success = due->until_success != 0 },
                .grace_ms = due->grace_ms,
                .missed = due->missed,
                .uid = due->uid,
                .kind = (enum lock_due_kind)due->kind,
        };
        if (lock_due_sets_host(request->due.kind)) {
                request->due.zone = (struct due_zone){ due->january_min, due->july_min };
                request->due.has_timer = due->has_timer != 0;
        }
        if (due->kind == DLOCK_DUE_SET_COMMAND)
                request->due.command_hash = due->command_hash;
        if (due->kind == DLOCK_DUE_FORGET_HOST || due->kind == DLOCK_DUE_RESUME)
                request->due.id = due->id;
        if (lock_fields_due_is_valid(&request->fields))
                return 0;
        return set_error(dlock, -EINVAL,
                         "invalid due time: expected a schedule, a grace, times in order, and a token only for a run");
}

/* run.h - the options and the result of a job's run, as the numbers that requests and the log carry.
 *
 * A client that holds the lock of a job sends a BEGIN with the options of its run. When the command has ended, it sends
 * a RELEASE with the result. Both use the field "run" of struct lock_fields. A run starts a "period", in which the job
 * must not run again. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* --- the options of a run --- */

/* In a BEGIN, the field "run" is a set of these flags. Unknown flags are ignored. */
enum {
        RUN_EVERY = 1,         /* --every: a success is expected once in each period_ms */
        RUN_UNTIL_SUCCESS = 2, /* the run may begin within the period if no run has succeeded */
        RUN_ONCE_FOR = 4,      /* the period counts only for runs with the same note */
        RUN_UNRECORDED = 8,    /* begin a period, but do not record the run */
};

/* Returns how long a job with --every may go without a success. */
static inline uint64_t run_late_ms(uint64_t expect_ms)
{
        return expect_ms + expect_ms / 8;
}

/* Returns the length of the period that a BEGIN starts. With --every, a daily job gets only 20 hours, so that a run may
 * begin earlier than on the day before. With RUN_ONCE_FOR, the period lasts as long as the job is remembered. */
static inline uint64_t run_period_ms(uint16_t run, uint64_t period_ms)
{
        uint64_t shorter_ms = period_ms * 5 / 6;

        if (run & RUN_ONCE_FOR)
                return LIMIT_JOB_WATCHED_MS;
        if (!(run & RUN_EVERY))
                return period_ms;
        return shorter_ms > LIMIT_PERIOD_MIN_MS ? shorter_ms : LIMIT_PERIOD_MIN_MS;
}

/* --- the result of a run --- */

/* In a RELEASE, the field "run" is one of these numbers, or 0 if there is no result. Unknown numbers are ignored. */
enum {
        RUN_EXITED = 256,        /* 256 to 511: the command has exited, with the status 0 to 255 */
        RUN_STOPPED = 512,       /* the holder stopped the command */
        RUN_UNUSED = UINT16_MAX, /* the command never started, so the run does not count */
};

/* From LEVEL_RUN_DETAILS on, these flags can add details to an exit. For example, a command that died of signal 9 has
 * the result (RUN_EXITED + 137) | RUN_SIGNALED. */
enum {
        RUN_SIGNALED = 1024,         /* the status is 128 plus the signal that ended the command */
        RUN_KILLED_PROCESSES = 2048, /* the holder killed processes that the command left behind */
};

/* Removes these flags from an exit. Returns any other result unchanged. */
static inline uint16_t run_without_details(uint16_t run)
{
        uint16_t plain = (uint16_t)(run & ~(RUN_SIGNALED | RUN_KILLED_PROCESSES));

        return plain >= RUN_EXITED && plain <= RUN_EXITED + 255 ? plain : run;
}

/* True if the command has exited or was stopped. Strip the details first, with run_without_details. */
static inline bool run_is_end(uint64_t run)
{
        return run >= RUN_EXITED && run <= RUN_STOPPED;
}

/* at.h - "dlockctl run --at SCHEDULE" tries to get the lock of its job, for as long as the job is due.
 *
 * Cron or a timer starts that command on several hosts. Each such process is a "start", and struct start has its
 * options (plan) and its connection to the cluster (lease). For each "due time" of the schedule, the start that gets
 * the lock first runs the job, and the others skip it.
 *
 * One attempt has four steps: it checks that the job is due, that it may run here and now, lets better hosts go first,
 * and asks for the lock. Each step returns a struct step of one of these kinds:
 *
 *     STEP_GO      The start goes on.
 *     STEP_AGAIN   It has met an obstacle that may pass, such as a held lock. A new attempt follows after a pause.
 *     STEP_END     It is skipped, or has failed for good.
 *
 * The last two carry a conclusion, which is an exit status and a message for the user. */
#pragma once

#include "at_due.h"
#include "at_needs.h"
#include "tie.h"

/* A start passes through these states in this order. */
enum at_state {
        AT_NOT_BEGUN,
        AT_FIRST_ATTEMPT,
        AT_RETRYING_SILENTLY,
        AT_RETRYING, /* it has logged why it waits */
};

/* Only at.c uses these fields, except the tie, which lasts until the run has ended. There is nothing to free. */
struct at_attempts {
        const struct start *start;
        struct due_checker checker; /* the state of at_due.c */
        enum at_state state;
        uint64_t began_at_ms;   /* by clock_boottime_ms() */
        uint64_t until_wall_ms; /* the following due time, at which the attempts end */
        uint64_t next_pause_ms;
        struct conclusion obstacle; /* that of the last STEP_AGAIN */
        bool was_refused_for_run;   /* when the lock was last refused, another run of the job held it */
        struct tie tie;             /* to the service of --with */
        bool has_awaited_service;
        bool has_awaited_retry; /* it has met the pause after a failed try */
        bool is_outdated;       /* the last attempt has found other files */
        uint32_t files_hash;    /* of again_hash_files(), when the start began */
        struct at_needs needs;
};

/* The time for the attempts begins with this call. *start must outlive the result. */
struct at_attempts at_make_attempts(const struct start *start);

/* Makes attempts until the lock is granted, the job is not due, or the time is over. Returns STEP_GO with the grant in
 * *ret_grant, or STEP_END. */
struct step at_acquire(struct at_attempts *attempts, struct dlock_answer *ret_grant);

/* Lets the cluster record the run of the grant with this token. After STEP_AGAIN, the caller releases the lock and
 * calls at_acquire() again, which continues the attempts. */
struct step at_begin(struct at_attempts *attempts, uint64_t token);

/* period.h - "dlockctl run --once-per TIME" and "--every TIME" run a job at most once in a period.
 *
 * Cron or a timer starts that command on several hosts. Each such process is a "start", and struct start has its
 * options and its connection. A start that runs the job begins a period, in which the cluster refuses further runs on
 * all hosts. The other starts are "skipped": they exit with status 0.
 *
 * --every also tells the cluster to expect a run in each interval, and its period is somewhat shorter than that.
 *
 * A start that cannot go on gets a struct conclusion, which is its exit status and a message for the user. */
#pragma once

#include "start.h"

/* Asks for the lock, like lease_acquire(). With --every, a lock that another run of the job holds is no error, so the
 * conclusion is then that of a skip. */
struct lease_result period_acquire(const struct start *start, uint64_t wait_ms, struct dlock_answer *ret_grant);

/* Asks who holds the lock. Returns true if there is a holder, and it is not known to be a run of the job. */
bool period_is_held_by_non_run(const struct start *start);

enum period_rule {
        PERIOD_USED_BY_ANY_RUN,
        PERIOD_USED_BY_SUCCESS,          /* --until-success: a failed run may be repeated */
        PERIOD_USED_BY_SUCCESS_FOR_WORD, /* --once-for WORD: so may a run that had another word */
};

/* Asks the cluster to record the run, and to begin its period. Call it with the token of the grant. Returns STEP_GO if
 * the command may be executed, and otherwise STEP_END with a conclusion. */
struct step period_begin(const struct start *start, uint64_t token, enum period_rule rule);

/* until_success.h - "dlockctl run --until-success" repeats a job on another host if its run fails.
 *
 * Cron or a timer starts the same command on several hosts. Each such process is a "start". Usually the first run
 * begins a period (--once-per, --every), in which all other starts are skipped. With --until-success, only a success
 * uses the period up. So a start waits for the lock while another host runs the job, and takes over if that run has
 * failed. "--once-for WORD" works alike, but an earlier run counts only if it had the same word.
 *
 * A start judges the cluster's record of the job (struct job) twice: before it waits for the lock, and when it has it.
 * That only saves a wait and explains a skip. The cluster still decides when it is asked to record the run.
 *
 * A run is named by the token of its grant of the lock. Later grants have higher tokens. */
#pragma once

#include "start.h"

/* Reads the job. If the cluster does not answer, this tries again for the time of --wait, which is 0 by default. */
struct job_reading until_success_read_job(const struct start *start);

/* Returns the token of the last run that has succeeded, or 0. Its value before the wait for the lock is the
 * earlier_success_token below. */
uint64_t until_success_get_last_token(const struct job *job);

/* Returns STEP_GO if the job needs a run. If it has succeeded, or has failed too often, this returns STEP_END with an
 * exit status and a message. It sends no request. */
struct step until_success_decide(const struct run_plan *plan, const struct job *job, uint64_t earlier_success_token);

/* Decides again after the grant with this token, and lets the cluster record the run. Returns STEP_GO or STEP_END. */
struct step until_success_begin(const struct start *start, uint64_t token, uint64_t earlier_success_token);

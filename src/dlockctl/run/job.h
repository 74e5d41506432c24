/* job.h - a run with --once-per, --every, --until-success or --once-for, up to the start of its command.
 *
 * A run that may stand in reads the job, waits for the lock without a period, reads the job again, and sends BEGIN.
 * The reads only save a wait and explain a skip: the leader decides about the BEGIN. Other runs ask for the lock with
 * their period. If a function returns false, the code and text of the lease say why the command does not run. */
#pragma once

#include "dlockctl/lease/lease.h"

struct run_job {
        struct lease *lease;
        uint64_t succeeded; /* the token of the last success before the wait; 0: none */
        bool has_failed;    /* the last read showed only failures in this period */
        bool is_routine;    /* the text of the lease is no news for cron */
};

/* Checks these options, and sets those that follow from them. 0, or the exit status after a message. */
int run_job_plan(struct tool *tool);
/* True: ret_answer is the grant. */
bool run_job_acquire(struct run_job *job, struct dlock_answer *ret_answer);
/* After the grant. True: the command may start. */
bool run_job_begin(struct run_job *job, uint64_t token);

/* add_print.h - all that "dlockctl job add" tells its user. add.c chooses which of these to call.
 *
 * A job runs a command on one of several hosts at each "due time" of its schedule. The user adds it on each host. */
#pragma once

#include "new_job.h"

/* What "job add" has done, or with --print would do. */
struct add_result {
        bool has_changed;      /* the units, the state of the timer or the cluster's record needed an update */
        bool had_units;        /* this host had the job before */
        bool had_same_service; /* and its service, which has the command, had the wanted text */
        struct job record;     /* the cluster's record of the job; all zero if it is unknown or was not read */
};

/* These print to standard output, and flush it, so that later lines on standard error come after them. */
void add_print_json(const struct new_job *job, const struct add_result *result);
void add_print_due_times(const struct new_job *job);
/* Prints both units, then the sentence "remark", and then the due times. */
void add_print_units(const struct new_job *job, const char *remark);

/* These print to standard error. The user sees them even if the shell has taken a | or > of the job's command. */
/* Says what has happened to the job, and where and how it runs. */
void add_print_summary(struct dlock *dlock, const struct new_job *job, const struct add_result *result);
/* Says how long an outage the next run can survive. */
void add_print_lease_times(const struct new_job *job);
/* Warns if a person has typed the command, but its standard output is no terminal. */
void add_print_redirection_warning(void);
/* Warns of what may leak a secret, or keep the job from running as expected. */
void add_print_warnings(struct dlock *dlock, const struct new_job *job, const struct add_result *result);

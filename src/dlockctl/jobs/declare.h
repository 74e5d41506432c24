/* declare.h - tells the cluster of a job that "job add" or "job apply" sets up on this host.
 *
 * A job runs a command at each "due time" of its schedule, on one of several hosts. Each host starts it by two systemd
 * units, a timer and a service. A "declaration" gives the cluster the schedule, and the "grace": how long after a due
 * time the job counts as late. The cluster keeps a removed job and its runs, with job.removed set.
 *
 * The declaration comes before the units, because a new timer fires at once, and that start must find nothing to do. */
#pragma once

#include "crontab.h"
#include "schedule.h"

struct declaration {
        const struct job_setup *setup;         /* the job as this host wants it */
        bool has_same_timer, has_same_service; /* this host has these units already, with the wanted texts */
        struct job job;                        /* as read from the cluster; all zero if the job is unknown there */
};

struct schedule declare_get_schedule(const struct job_setup *setup);
/* Returns the body of a DLOCK_DUE_ADD, which points into the arguments. "current" is the schedule that the cluster
 * has, or "". A failure ends the command. */
struct dlock_due declare_make_body(const struct job_setup *setup, const struct schedule *schedule, const char *current);

/* Reads the job with the leader's confirmation. Ends the command if the cluster cannot take this job. */
void declare_read(const struct tool *tool, struct declaration *declaration);
/* True if the cluster needs an update: of the job's schedule or grace, or of this host's record in the job. */
bool declare_is_needed(struct dlock *dlock, const struct declaration *declaration);
/* Sends the schedule and the grace, unless this host must yield to others (see declare.c). Exits after a refusal. It
 * does not send this host's record. The caller does that afterwards, with hosts_record_command(). */
void declare_job(const struct tool *tool, const struct declaration *declaration);

/* declare.h - tells the cluster of a job that "job add" or "job apply" sets up on this host.
 *
 * The declaration comes before the units, because a new timer fires at once, and that start must find nothing to do. */
#pragma once

#include "crontab.h"

struct declaration {
        const struct job_setup *setup;
        bool has_same_timer, has_same_service; /* this host has these units already, with the wanted texts */
        struct job job;                        /* as the cluster has it; all zero: not at all */
};

/* Reads the job with the leader's confirmation. Ends the command if the cluster cannot take this job. */
void declare_read(const struct tool *tool, struct declaration *declaration);
/* The cluster lacks the job's schedule, its grace, or the record of this host. */
bool declare_is_needed(struct dlock *dlock, const struct declaration *declaration);
/* A refusal ends the command. */
void declare_job(const struct tool *tool, const struct declaration *declaration);

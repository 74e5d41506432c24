/* apply_plan.h - finds out what "dlockctl job apply FILE..." must change. apply.c then carries that plan out.
 *
 * A job runs a command on a schedule, each time on one of several hosts. Each host has a systemd timer and a service
 * for it, its "units". The cluster has its schedule, and a lock with its name.
 *
 *   wanted      a job in one of the files
 *   installed   a job that has units on this host
 *   applied     an installed job that belongs to "job apply"; the others come from "job add"
 *
 * The plan makes the applied jobs equal to the wanted ones. It never removes a job from "job add". It covers the
 * named tables that the command or its files name, and without --table also the jobs in no table, the "plain" ones. */
#pragma once

#include "declare.h"

enum apply_change {
        APPLY_UNCHANGED,
        APPLY_ADDED,
        APPLY_ADOPTED, /* "job add" has installed it with the same user and command, and it becomes an applied job */
        APPLY_CHANGED,
        APPLY_REMOVED,
};

/* What happens to one job. Its strings live until dlockctl ends. */
struct apply_step {
        struct job_setup setup; /* its name, user, schedule, options, variables and command */
        enum apply_change change;

        /* These are 0 or NULL for a removal. */
        uint32_t hash;        /* of its user and command */
        const char *place;    /* "FILE, line N" */
        const char *env_path; /* the file into which "job apply" writes its variables */
        const char *timer_text;
        const char *service_text;
};

struct apply_steps {
        struct apply_step *all;
        size_t count, capacity;
};

struct apply_plan {
        struct apply_steps wanted; /* in the order of the files */
        struct apply_steps removed;
        struct deploy *deploys; /* one for each named table (table/deploy.h) */
        size_t deploy_count, deploy_capacity;
};

/* Checks the files, this host and the cluster, and changes no job. paths ends with NULL. If there are problems, it
 * prints all of them and ends dlockctl. Otherwise tool->dlock is open, and the caller frees the plan with
 * apply_plan_done(). Unless --print is given, no other "job apply" changes these jobs from now on. */
struct apply_plan apply_plan_make(struct tool *tool, char **paths);
void apply_plan_done(struct apply_plan *plan);

/* Makes the plan cover this table, unless it does already. */
void apply_plan_add_table(struct apply_plan *plan, const char *table);
/* Adds the removal of a job. Returns false, after a message, if --remove is missing. */
bool apply_plan_removal(const struct job_options *options, struct apply_plan *plan, const struct job_setup *job);
/* True if the files have other jobs of its table, and so speak for all hosts. */
bool apply_plan_ends_everywhere(const struct apply_plan *plan, const struct job_setup *removed);

/* Returns NULL if no step has a job of this name. */
const struct apply_step *apply_steps_find(const struct apply_steps *steps, const char *name);
/* Copies the step to the end of the list. */
void apply_steps_append(struct apply_steps *steps, const struct apply_step *step);

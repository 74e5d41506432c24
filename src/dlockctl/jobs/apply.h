/* apply.h - dlockctl job apply: makes the applied jobs of this host equal to those of some files.
 *
 * apply_plan.c checks everything, and changes nothing. apply.c carries the plan out. Each of its steps can be repeated,
 * so the same command heals an interrupted one (L21). */
#pragma once

#include "declare.h"
#include "units.h"

enum apply_change { APPLY_UNCHANGED, APPLY_ADDED, APPLY_ADOPTED, APPLY_CHANGED, APPLY_REMOVED };

struct apply_step {
        struct job_setup setup;
        const char *place;           /* "FILE, line N"; NULL for a removal */
        const char *timer, *service; /* the texts of its units */
        const char *env_path;        /* the file into which "job apply" writes its variables */
        enum apply_change change;
};

struct apply_plan {
        struct tool *tool;
        const struct job_options *options;
        struct apply_step *steps;
        size_t count, capacity;
        size_t wanted_count;   /* so many steps come from the files; the removals follow them */
        const char *added_job; /* a job that is new on this host; NULL: none */
        bool has_errors;
};

/* The caller sets tool and options. A failure ends the command, after a line for each problem. Unless --print is given,
 * no other "job apply" runs on this host from now on. */
void apply_make_plan(struct apply_plan *plan, char **paths);
/* Reads the job from the cluster, and compares its units. */
struct declaration apply_read_job(const struct apply_plan *plan, const struct apply_step *step);

/* The links in this directory enable the timers. */
#define APPLY_LINKS SERVICES_UNITS "/timers.target.wants/"

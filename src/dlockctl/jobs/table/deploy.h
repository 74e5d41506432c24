/* deploy.h - makes the cluster's jobs of one named table equal to those of a file. README.md has the design.
 *
 * A job is "wanted" if the file has it. It "comes" if it is wanted, and the cluster lacks it or has it as deleted.
 * A file without jobs changes nothing here: it only takes this host out of the table.
 *
 * The caller, "job apply", writes and deletes the units of this host afterwards. A failure ends dlockctl. */
#pragma once

#include "dlockctl/jobs/apply_plan.h"
#include "table_lock.h"
#include "table_records.h"

struct deploy {
        const char *table;
        struct apply_steps wanted; /* copies of the plan's steps for this table */
        struct table_lock lock;
        struct table_records records; /* as they were before the deploy */
        struct table_records plain; /* paused jobs outside the table, each with the hash of the job that replaces it */
};

/* deploy_plan.c: fills the plan's deploys, which have only their names so far. It acquires their locks unless --print
 * is given, and adds the removals of jobs without units here. Returns false after messages about problems. */
bool deploy_plan_all(struct tool *tool, struct apply_plan *plan);
void deploy_done(struct deploy *deploy);

void deploy_carry_out(const struct tool *tool, const struct deploy *deploy);

/* apply_compare.h - compares the plan of "dlockctl job apply" with what systemd and the cluster have now.
 *
 * A job runs a command on a schedule, each time on one of several hosts, under a lock with its name. Each host has a
 * systemd timer, a service and a file of variables for it. The cluster has its schedule and its hosts.
 *
 * The plan has a "step" for each job that the user's files want, and for each job that must be removed from this host.
 * This module changes only the plan. A failure of systemctl or of a request ends dlockctl. */
#pragma once

#include "apply_plan.h"

/* Opens tool->dlock, and turns APPLY_UNCHANGED into APPLY_CHANGED for each job that needs an update. Returns false,
 * after messages, if the plan could let the same work run twice. */
bool apply_compare(struct tool *tool, struct apply_plan *plan);

/* Reads the job from the cluster, and compares its installed units with the step. A failure ends dlockctl. */
struct declaration apply_read_job(const struct tool *tool, const struct apply_step *step);

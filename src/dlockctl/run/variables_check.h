/* variables_check.h - keeps the service of a job from running it without its variables (ADD-ONS.md L29).
 *
 * Without CACHE, the command "rm -r $CACHE/tmp" would delete the wrong files. systemd reads the files of the variables,
 * and starts nothing if it cannot read those of "job apply". But a drop-in can make it leave them out. The job's user
 * cannot read these files, but can see that they exist. It also sees the fault that root has found in a file of the
 * administrator, and whether that file has changed since (jobs/variables_copy.h). */
#pragma once

#include "start.h"

/* Ends the start if this host has variables for the job that have not arrived. Call it before asking for the lock, so
 * that another host can take the due time. */
struct step variables_check(const struct run_plan *plan);

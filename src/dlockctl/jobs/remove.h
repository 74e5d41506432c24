/* remove.h - dlockctl job remove: takes a job off this host, and ends it if no other host has a timer for it.
 *
 * A job runs a command on a schedule, each time on one of several hosts. Each host has two systemd units for it, a
 * timer and a service. The cluster has a record of each such host, and reports the job if it does not run.
 *
 * Say that web1 and web2 have the job. A removal on web1 deletes its units and its record, and the job "goes on" on
 * web2. A removal on web2 then "ends" the job, which means that the cluster no longer monitors it.
 *
 * If a request, a call of systemctl or the deletion of a file fails, dlockctl exits with a message. Nothing is undone,
 * because the same command can be repeated. */
#pragma once

#include "jobs.h"

/* operands[0] is the name of the job. With --print, it only says what it would do. */
void job_remove(struct tool *tool, char **operands);
/* Removes a job for "job apply". It prints no result, and the caller reloads systemd. */
void job_remove_applied(const struct tool *tool, const char *name);

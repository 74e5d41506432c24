/* new_cluster.h - compares the jobs of this host with a cluster that the host has just made or joined.
 *
 * The units of jobs outlive a cluster. The one after a test cluster has no jobs at all, and a restored or recovered one
 * may have older commands, and lack the last runs. A timer fires in every hour, and its start runs a job whose last due
 * time has no recorded run. So without this module, a job for 02:30 would run again at 09:30 (ADD-ONS.md L35). And a
 * job of a table waits for a deploy, which nobody would learn until its timer fires (ADD-ONS.md L32).
 *
 * No job runs because of these functions. A failure does not end dlockctl. */
#pragma once

#include "dlockctl/tool.h"

/* Declares the plain jobs that the cluster lacks. Makes each job of a table that this host would skip a problem, and
 * says which tables to apply. After a failure, the next start of each job does the same. */
void new_cluster_check_jobs(struct dlock *dlock);
/* The same for the node at this socket. It does nothing if that is "". */
void new_cluster_check_jobs_at(const struct tool *tool, const char *socket);
/* For a cluster that was just made from old data. Lets all jobs skip the due times since then, and names them. Call it
 * while the cluster still grants nothing, so that no waiting start is quicker. */
void new_cluster_skip_due_times_at(const struct tool *tool, const char *socket);

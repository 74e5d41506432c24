/* new_cluster.h - compares the named tables of this host with a cluster that the host has just made or joined.
 *
 * The units of jobs outlive a cluster. A restored or recovered one may have older commands, and the one after a test
 * cluster has no jobs at all. A plain job declares itself again, but a job of a table waits for a deploy. Without this
 * module, nobody would learn of that until the job's timer fires (SAFETY.md L32). */
#pragma once

#include "dlockctl/tool.h"

/* Makes each job that this host would skip a problem, and says which tables to apply. No job runs because of it. A
 * failure does not end dlockctl, because the next start of each job reports the same. */
void new_cluster_check_tables(struct dlock *dlock);
/* The same for the node at this socket. It does nothing if that is "". */
void new_cluster_check_tables_at(const struct tool *tool, const char *socket);

/* edition.h - finds out when a deploy changes the values of a table's variables, without telling them to anybody.
 *
 * Hosts cannot compare their values, because even a hash helps to guess a weak password (ADD-ONS.md J4). But each host
 * can tell whether a deploy changes its own. So a counter, the "edition", stands for the values, and a host whose
 * edition differs from the cluster's does not run the job:
 *
 *   a deploy on a host that                        gives that host        and the cluster
 *   has the cluster's edition, and changes values  a new edition          the same, which bars the other hosts
 *   has it, and returns to its previous values     its previous edition   the same, so hosts that never changed go on
 *   is barred, and changes values                  the cluster's edition
 *   is new to the job                              the cluster's edition
 *   changes no value                               nothing
 *
 * From its first change on, the host keeps its edition and the hash of its values, and the previous pair, in a file
 * that only root can read. The functions for a deploy end the command if they fail, and can be repeated. */
#pragma once

#include "setup.h"

/* Call these for each job of a table, while the table is locked. The first remembers the installed values. */
void edition_begin_deploy(const struct tool *tool, const struct job_setup *wanted);
/* Call it when systemd has the new values, and the cluster knows this host. */
void edition_end_deploy(const struct tool *tool, const struct job_setup *wanted);

/* Returns the edition of this host. */
uint64_t edition_read(const char *job);
void edition_delete(const char *job);

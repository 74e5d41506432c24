/* needs_own.h - tells the cluster which variables this host has for a job, and compares them with its list.
 *
 * A job's variables are in a file in /etc/default, and in its table. Only root can read either, and a start runs as the
 * job's user. So root puts this host's record (format/needs.h) into a file below /run, which has names but no values.
 * It sends the same record to the cluster, which derives the list from the records of all hosts (ADD-ONS.md J3).
 * That happens before each start, after each change in /etc/default, and in "job add", "job apply" and "job run". */
#pragma once

#include "dlockctl/needs.h"

/* --- for root --- */

/* Updates the file, and then the record in the cluster. Ends the command if the file cannot be written. A failure of
 * the cluster is ignored, because the next start tries again. timeout_ms 0 is that of the handle. */
void needs_own_publish(struct dlock *dlock, const char *job, uint32_t timeout_ms);
/* Warns if this host lacks something of the job. */
void needs_own_warn(struct dlock *dlock, const char *job);
/* Deletes this host's files of a job that is removed. */
void needs_own_delete(const char *job);
/* Deletes the record of a host that no longer has the job. The edition of the job goes with the last record. */
void needs_drop_host(struct dlock *dlock, const char *job, const char *host);

/* --- for any user --- */

const char *needs_own_path(const char *job);
/* Returns the record in that file. Without the file, the host has no names and the first edition. */
struct needs_record needs_own_read(const char *job);
/* Returns why a host with this record must not run the job, as a phrase, or nullptr. */
const char *needs_own_find_lack(const char *job, const struct needs_record *own, const struct needs_list *list);

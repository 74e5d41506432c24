/* crontab.h - the files of "dlockctl job apply": crontabs as in /etc/cron.d, in which each job begins with its name.
 *
 *   # a comment
 *   MAILTO=ops@example.org
 *   backup: 30 2 * * * root --late-after=3h backup.sh $(date +\%F)
 *   unset MAILTO
 *
 * A job's line is NAME: [CRON_TZ=ZONE] SCHEDULE USER [OPTIONS] [--] COMMAND. The words before COMMAND may have quotes,
 * as in a shell. A variable applies to all later jobs, until "unset" removes it. "job export" needs that word when it
 * prints jobs that came from several files.
 *
 * An export also has the jobs of named tables. They follow a line such as "table shop", which ends all variables.
 * Before a job with variables in /etc/default, it has a line such as "require /etc/default/dlock-job-backup".
 * A line such as "only web1" says that the next plain job, or the next table, belongs to that host (export/export.h).
 *
 * This module knows nothing of the host but its time zones, and never ends dlockctl. All strings that it makes are
 * phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "setup.h"

#define CRONTAB_BYTES_MAX (1024 * 1024)

/* A file that is being read. The caller sets the first two members, and leaves the others zero. */
struct crontab {
        const char *rest; /* the text that is not read yet */
        const char *user; /* the user of all jobs, whose lines then lack USER; or NULL */

        unsigned number;                    /* of the last line that was read, from 1 */
        const char *zone;                   /* the value of the last line CRON_TZ=ZONE, or NULL */
        const char *table;                  /* the name in the last line "table NAME", or NULL */
        const char *required;               /* the path, if the last line was "require PATH"; or NULL */
        const char *next_host;              /* of a line "only HOST" whose job or table is still to come; or NULL */
        const char *table_host;             /* of such a line before the table; or NULL */
        struct crontab_variables variables; /* those that the lines so far have set */
};

/* Returns the next line without its end, or NULL at the end of the file. */
const char *crontab_next_line(struct crontab *file);

/* Parses that line. Returns NULL, or a message that says what is wrong with it. A variable changes *file. A valid job
 * fills *ret_job, except for exec_words. After any other line, ret_job->name is NULL. If only the schedule of a job is
 * wrong, ret_job->user and ret_job->line are still set. */
const char *crontab_read_line(struct crontab *file, const char *text, struct job_setup *ret_job);

/* Returns the lines that change the variables from those before to those of the job, and then the line of the job. */
const char *crontab_format(const struct crontab_variables *before, const struct job_setup *job);

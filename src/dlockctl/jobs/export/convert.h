/* convert.h - dlockctl job export --from: prints a crontab of cron as a file for "job apply".
 *
 * Each job gets a name (names.h), and all other lines stay as they are. Warnings say where dlock will differ from cron.
 *
 *   options                       the line                 becomes
 *   none, as for /etc/cron.d      @daily root ./backup.sh  backup: @daily root ./backup.sh
 *   --user ann                    @daily ./backup.sh       backup: @daily ./backup.sh
 *   --user ann --user-column      @daily ./backup.sh       ann.backup: @daily ann ./backup.sh
 *
 * The last form can be joined with the crontabs of other users. So its names begin with the user, and its last lines
 * unset its variables, which may be passwords. */
#pragma once

#include "dlockctl/jobs/jobs.h"

/* Uses the options from, user and user_column. A file that cannot be read ends dlockctl. */
void convert_crontab(const struct job_options *options);

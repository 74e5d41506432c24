/* names.h - suggests a name for each job in a crontab, because "dlockctl job apply" needs one.
 *
 *   the line in the crontab                        gets this in front
 *   30 2 * * * root cd /srv && nice ./backup.sh    backup:
 *   @weekly root /usr/bin/backup --full            backup.2:
 *   @daily root sleep 5                            job:
 *   MAILTO=ops                                     nothing
 *
 * The name comes from the program that seems to do the work. A poor guess does no harm: it is only a name. */
#pragma once

#include <stdbool.h>

/* Prints all lines of the text. With may_name_users, a user may follow each schedule, as in /etc/crontab. */
void export_print_with_names(const char *crontab_text, bool may_name_users);

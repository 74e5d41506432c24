/* cron.h - reads crontabs: those that a person names, and those of this host's cron. */
#pragma once

#include "crontab.h"

/* cron ignores a file in /etc/cron.d with another letter in its name, such as site.dpkg-old.
 * The job names that "job export" suggests use the same letters. */
#define CRON_NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"

/* The text of a file, or with "-" of standard input. A file that is no such text ends the command. */
const char *cron_load(const char *path);
/* Calls each for every job that this host's cron starts by a schedule. The job has only its user and its line. */
void cron_visit(void (*each)(const struct job_setup *job, const char *place, void *data), void *data);

/* crontab.h - the files of "job apply": crontabs as in /etc/cron.d, in which a job's line begins with its name.
 *
 *   MAILTO=ops@example.org
 *   backup: 30 2 * * * root --late-after=3h backup.sh $(date +\%F)
 *
 * A name and the value of an option may have quotes, as in a shell. "unset NAME" removes a variable.
 * "job export" needs that when it prints jobs that came from several files.
 * This file knows nothing of the host but its time zones. */
#pragma once

#include "format/calendar.h"
#include "jobs.h"

#define CRONTAB_BYTES_MAX (1024 * 1024)
#define CRONTAB_VARIABLES_MAX 128
#define CRONTAB_SHELL "/bin/sh"

struct crontab_variables {
        size_t count;
        const char *all[CRONTAB_VARIABLES_MAX]; /* "NAME=VALUE", sorted */
};

/* All that a host stores of a job. units.c writes it to the job's files, and reads it back. */
struct job_setup {
        const char *name, *user;
        struct calendar calendar;
        struct job_options options;
        struct crontab_variables variables;
        const char *line;       /* the command, for the job's shell */
        const char *exec_words; /* the program and its arguments, as ExecStart= has them */
        bool is_applied;        /* it belongs to "job apply" */
        bool sets_shell;        /* SHELL is CRONTAB_SHELL by default, as under cron, and not the user's login shell */
};

/* A file that is being read. The caller sets rest and user. */
struct crontab {
        const char *rest; /* the text behind the last line */
        const char *user; /* of all jobs; NULL: each line names its own */
        unsigned number;  /* of the last line */
        const char *zone; /* "CRON_TZ=ZONE " from the last such line, to put before each schedule; or NULL */
        struct crontab_variables variables;
};

/* Returns the value of a variable, or NULL. name may also be a whole "NAME=VALUE", of which only NAME counts. */
const char *crontab_get(const struct crontab_variables *variables, const char *name);
/* value NULL removes the variable. False: there are too many. */
bool crontab_set(struct crontab_variables *variables, const char *name, const char *value);

/* The next line, without its end. NULL: there is none. */
const char *crontab_next_line(struct crontab *file);
/* Returns the problem of this line, or NULL. ret_job->name is NULL unless it is a job. exec_words is not set.
 * If only the schedule is wrong, ret_job->user and ret_job->line are still set. */
const char *crontab_read_line(struct crontab *file, const char *text, struct job_setup *ret_job);
/* Takes the next word, and the blanks behind it. It removes quotes and backslashes as a shell does. */
char *crontab_take_word(const char **text);
/* Reads the options at the start of *text, and moves *text behind them. Returns the problem, or NULL. */
const char *crontab_read_options(const char **text, char *take_word(const char **text), struct job_options *options);

/* The lines that change the variables from those before to those of the job, and then the line of the job. */
const char *crontab_format(const struct crontab_variables *before, const struct job_setup *job);

/* setup.h - all that a host knows about one of its jobs.
 *
 * It is written down in two forms: as systemd units (unit_text.c), and as a line of a file for "job apply" (crontab.c).
 * This module has the parts that both share: the job's command, its environment variables, and its options.
 *
 * All strings that these functions make are phrases, which nobody frees (base/phrase.h). */
#pragma once

#include "format/calendar.h"
#include "format/job_table.h"
#include "jobs.h"

#define CRONTAB_VARIABLES_MAX 128
#define CRONTAB_SHELL "/bin/sh"

struct crontab_variables {
        size_t count;
        const char *all[CRONTAB_VARIABLES_MAX]; /* "NAME=VALUE", sorted */
};

struct job_setup {
        const char *name, *user;
        const char *table;     /* NULL for a plain job. Otherwise the name begins with it, as in shop::bill */
        uint32_t table_hash;   /* of its user and command, as the installed service of a table has it; else 0 */
        const char *only_host; /* in an export: the host to which the job or its table belongs; else NULL */
        struct calendar calendar;
        struct job_options options;
        struct crontab_variables variables;
        const char *line;       /* the command, for the job's shell */
        const char *exec_words; /* the program and its arguments, quoted as for ExecStart= */
        bool is_applied;        /* it belongs to "job apply" */
        bool sets_shell;        /* SHELL is CRONTAB_SHELL by default, as under cron, and not the user's login shell */
        int variables_error;    /* -errno if it is installed with variables, but these cannot be read */
        bool has_command_file;  /* it is installed so. Versions up to 1.10.0 have put the command into the service */
        int command_error; /* -errno if that file cannot be read, as by all users but root. The command is then "" */
};

/* Returns a hash of the user, the command and --with, which is never 0. Hosts compare these hashes (ADD-ONS.md L20), so
 * every version must compute the same one. */
uint32_t job_hash_command(const struct job_setup *setup);

/* Returns setup->exec_words as a line for the job's shell. If they are just "SHELL -c LINE", that is LINE. */
const char *job_format_shell_line(const struct job_setup *setup);

#define JOB_IS_IN_TABLE "%s is in a table: change it in that file, and repeat dlockctl job apply --table %s"
#define JOB_TABLE_EXPECTED "up to 64 letters, digits and -_. as in shop"
bool job_is_table_name(const char *name);

/* Returns the value of a variable, or NULL. name may also be a whole "NAME=VALUE", of which only NAME counts. */
const char *crontab_get(const struct crontab_variables *variables, const char *name);
/* Copies the name and the value. Returns false if there would be too many variables. */
bool crontab_set(struct crontab_variables *variables, const char *name, const char *value);
void crontab_unset(struct crontab_variables *variables, const char *name);

/* Returns the options that a job passes on to "dlockctl run", each with a space before it: " --ttl 1min --standby". */
const char *job_format_options(const struct job_options *options, const char *quote(const char *word));
/* Reads such options at the start of *text, and moves *text behind them. take_word must undo the quoting: it returns a
 * copy of the next word, and moves *text on. Returns NULL, or a message that says what is wrong. */
const char *job_read_options(const char **text, char *take_word(const char **text), struct job_options *options);

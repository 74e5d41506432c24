/* typed_command.h - turns the last words of "dlockctl job add" into the command that the job will run.
 *
 *   dlockctl job add backup @daily -- gzip -9 log           a program with its arguments
 *   dlockctl job add backup @daily -- 'dump | gzip >log'    one line for /bin/sh -c
 *
 * The job runs later and unattended, with another PATH and directory, and people often copy its words from a crontab.
 * So the usual mistakes are caught now. A command that cannot work is refused, and one that may work gets a warning.
 * Where it can, the message shows a corrected "job add". */
#pragma once

#include "dlockctl/jobs/command.h"
#include "dlockctl/jobs/variables.h"

struct typed_command {
        const char *const *words; /* at least one, and then NULL */

        /* How the job will start. */
        const struct passwd *user;
        const char *directory;
        struct job_variables variables; /* its PATH and SHELL; each is NULL unless a file sets it */

        /* The rest of the command line, which only the messages need. */
        const char *job_name;
        const char *schedule;
        const char *options; /* all but --user, quoted for a shell, and each with a space before it */
};

/* Returns the command, after its warnings. A refusal ends dlockctl. The result has the absolute path of its program,
 * and either arguments or a line. It points into typed->words, and to phrases, which nobody frees (base/phrase.h). */
struct job_command typed_command_resolve(const struct typed_command *typed);

/* Says that --timeout does not limit a run of the job, and how timeout(1) would. */
void typed_command_warn_of_timeout(const struct typed_command *typed, const struct job_command *command,
                                   unsigned timeout_ms);

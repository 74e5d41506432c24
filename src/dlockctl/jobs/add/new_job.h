/* new_job.h - turns the command line of "dlockctl job add" into a job that is ready to be installed.
 *
 *     dlockctl job add --user=ann backup '30 2 * * *' -- backup.sh --full */
#pragma once

#include "dlockctl/jobs/crontab.h"

/* Nothing in it needs to be freed: its strings point into the command line, or are phrases (base/phrase.h). */
struct new_job {
        struct job_setup setup;   /* the name, user, schedule and options */
        const char *timer_text;   /* the contents of its systemd timer */
        const char *service_text; /* the contents of its systemd service */
        const char *command_text; /* the command, as a person would type it */
        const char *directory;    /* where the command starts */
};

/* operands has the name, the schedule, the words of the command, and then NULL.
 *
 * A job that cannot work ends dlockctl with a message, and a doubtful one gets a warning. This writes no file, and
 * does not ask the cluster. It may change the working directory. */
struct new_job new_job_from_command_line(const struct tool *tool, char **operands);

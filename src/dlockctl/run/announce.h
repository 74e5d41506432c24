/* announce.h - the parent of "dlockctl run" tells the user, cron and systemd how the run has ended.
 *
 * Cron mails all that goes to standard error, and a job starts on each of its hosts. So a message goes there only if a
 * person must act on it. */
#pragma once

#include "mail.h"
#include "run.h"

enum command_state {
        COMMAND_NOT_STARTED,
        COMMAND_STARTED,
        COMMAND_EXEC_FAILED, /* only the guardian's last report can tell this */
};

/* Prints the messages of the guardian's last report. */
void announce_report(const struct run_plan *plan, const struct mail *mail, enum command_state command,
                     struct run_report *report);
/* Returns the exit status of dlockctl for that report. */
int announce_choose_status(const struct run_plan *plan, enum command_state command, const struct run_report *report);
/* Tells systemd the exit status, and mails the output. Call it last, even if there was no report. */
void announce_end(const struct run_plan *plan, const struct mail *mail, enum command_state command, int code);

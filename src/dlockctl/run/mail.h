/* mail.h - mails the end of a failed run's output to $MAILTO, for a job with a timer. Without that variable and
 * without an alarm, the job's user gets the mail, as under cron.
 * Only the host of that run sends a mail, and the mailer changes no result (ADD-ONS.md L19, L56).
 *
 * The script job-mail copies the output to the journal, and keeps its end. Like dlockctl, it runs as the job's user.
 * A program of root could read the journal instead, but would get the job's variables, such as LD_LIBRARY_PATH. */
#pragma once

#include <stdbool.h>

/* All are -1 if no mail is wanted, or the script cannot be started. */
struct mail {
        int output, errors; /* the pipes to the script */
        int socket;         /* takes the subject, and closes when the script ends */
};

/* Call it before this process adopts orphans, so that the script does not count as a part of the command. */
struct mail mail_open(void);
/* In the guardian: its output, and so that of the command, goes to the script from now on. */
void mail_take_output(const struct mail *mail);
/* Waits some seconds at most for the script. status: of the run; 0: it has succeeded, or there was none.
 * Killed processes are mailed only if this host has no alarm, which would report them. */
void mail_close(const struct mail *mail, const char *job, int status, bool has_killed_processes);
/* Mails that this host could not start the command, unless it has an alarm. It needs no mail_open(). */
void mail_failed_start(const char *job, const char *reason);

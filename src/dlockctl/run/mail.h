/* mail.h - mails the output of a run to $MAILTO, as cron does, for a job with a timer.
 * Only the host of that run sends a mail, and the mailer changes no result (ADD-ONS.md L19, L56).
 *
 * The script job-mail copies the output to the journal, and keeps it. Like dlockctl, it runs as the job's user.
 * A program of root could read the journal instead, but would get the job's variables, such as LD_LIBRARY_PATH. */
#pragma once

/* All are -1 if no mail is wanted, or the script cannot be started. */
struct mail {
        int output, errors; /* the pipes to the script */
        int socket;         /* takes the subject, and closes when the script ends */
};

/* Call it before this process adopts orphans, so that the script does not count as a part of the command. */
struct mail mail_open(void);
/* In the guardian: its output, and so that of the command, goes to the script from now on. */
void mail_take_output(const struct mail *mail);
/* Call one of these two last. They wait some seconds at most for the script.
 * After a run with the status 0, a mail is sent only if there was output. */
void mail_send(const struct mail *mail, const char *job, int status);
/* For a start that has not run the command. */
void mail_drop(const struct mail *mail);

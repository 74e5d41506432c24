/* mail.c - if a mail is wanted, the output of a job goes through pipes to the script job-mail, which mails it as cron
 * would.
 *
 * The script gets a socket as its standard input, and keeps the standard output and error of this process. Since
 * child_start() passes only these three descriptors, the two pipes are given as paths in /proc. The script opens them,
 * goes to the background, and its first process exits. So mail_open() waits only until the pipes are open.
 *
 * After a run, the socket gets one line: a word that says when to mail, and the subject. The word is "always" or
 * "if-output". Without that line, the script mails nothing. */
#include "mail.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/os/child.h"
#include "base/phrase.h"
#include "dlockctl/host/host.h"
#include "dlockctl/unit_status.h"

/* The script waits 2 seconds for the end of each stream, and 26 for sendmail. */
#define SCRIPT_MS 31000

/* Two streams that lead to one file share a pipe, which keeps their lines in order. */
static bool are_streams_apart(void)
{
        struct stat output, errors;

        return fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &errors) == 0 &&
               (output.st_dev != errors.st_dev || output.st_ino != errors.st_ino);
}

static const char *describe_descriptor(int fd)
{
        return phrase("/proc/%d/fd/%d", getpid(), fd);
}

/* As under cron, an empty MAILTO turns the mail off. A line of a crontab is no job's unit: cron mails its output. */
static bool is_mail_wanted(void)
{
        const char *to = getenv("MAILTO");

        return unit_status_is_job() && to && to[strspn(to, " \t")] != '\0';
}

struct mail mail_open(void)
{
        int output[2], errors[2], ends[2], r;

        if (!is_mail_wanted() || pipe2(output, O_CLOEXEC) < 0 || pipe2(errors, O_CLOEXEC) < 0 ||
            socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
                return (struct mail){ -1, -1, -1 };
        r = child_wait(child_start((const char *[]){ host_helper("job-mail"), describe_descriptor(output[0]),
                                                     describe_descriptor(errors[0]), NULL },
                                   (int[]){ ends[1], STDOUT_FILENO, STDERR_FILENO }, POSIX_SPAWN_SETSID));
        (void)close(output[0]);
        (void)close(errors[0]);
        (void)close(ends[1]);
        if (r != 0)
                tool_warn("%s cannot be run, so no output is mailed", host_helper("job-mail"));
        return r == 0 ? (struct mail){ output[1], errors[1], ends[0] } : (struct mail){ -1, -1, -1 };
}

/* Without mail, all descriptors are -1. The calls here and in close_with_order() then fail, and change nothing. */
void mail_take_output(const struct mail *mail)
{
        (void)dup2(are_streams_apart() ? mail->errors : mail->output, STDERR_FILENO);
        (void)dup2(mail->output, STDOUT_FILENO);
}

static void close_with_order(const struct mail *mail, const char *order)
{
        (void)close(mail->output);
        (void)close(mail->errors);
        (void)send(mail->socket, order, strlen(order), MSG_NOSIGNAL);
        if (shutdown(mail->socket, SHUT_WR) == 0)
                (void)poll(&(struct pollfd){ .fd = mail->socket, .events = POLLIN }, 1, SCRIPT_MS);
}

void mail_send(const struct mail *mail, const char *job, int status)
{
        if (status == 0)
                close_with_order(mail, phrase("if-output output of %s on %s\n", job, host_own_name()));
        else
                close_with_order(mail, phrase("always %s failed on %s with status %d\n", job, host_own_name(), status));
}

void mail_drop(const struct mail *mail)
{
        close_with_order(mail, "");
}

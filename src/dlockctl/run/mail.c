#include "mail.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>

#include "base/os/child.h"
#include "base/phrase.h"
#include "dlockctl/host/host.h"
#include "dlockctl/unit_status.h"

/* The script waits 2 seconds for the end of the output, and 9 for sendmail. */
#define SCRIPT_MS 12000

struct mail mail_open(void)
{
        const char *to = getenv("MAILTO") ?: "";
        int output[2], ends[2], r;

        if (!unit_status_is_job() || !to[strspn(to, " \t")] || pipe2(output, O_CLOEXEC) < 0 ||
            socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
                return (struct mail){ -1, -1 };
        r = child_wait(child_start((const char *[]){ host_helper("job-mail"), NULL },
                                   (int[]){ output[0], STDOUT_FILENO, ends[1] }, POSIX_SPAWN_SETSID));
        (void)close(output[0]);
        (void)close(ends[1]);
        if (r != 0)
                tool_warn("%s cannot be run, so no output is mailed", host_helper("job-mail"));
        return r == 0 ? (struct mail){ output[1], ends[0] } : (struct mail){ -1, -1 };
}

void mail_take_output(const struct mail *mail)
{
        (void)dup2(mail->output, STDOUT_FILENO);
        (void)dup2(mail->output, STDERR_FILENO);
}

void mail_close(const struct mail *mail, const char *job, int status)
{
        const char *subject = status ? phrase("%s failed on %s with status %d\n", job, host_own_name(), status) : "";

        (void)close(mail->output);
        (void)send(mail->socket, subject, strlen(subject), MSG_NOSIGNAL);
        if (shutdown(mail->socket, SHUT_WR) == 0)
                (void)poll(&(struct pollfd){ .fd = mail->socket, .events = POLLIN }, 1, SCRIPT_MS);
}

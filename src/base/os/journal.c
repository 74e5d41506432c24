#include "base/os/journal.h"

#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "base/cleanup.h"
#include "base/sanitize.h"

#define READ_MS_MAX 500
#define PAUSE_MS 5

bool journal_has_stderr(void)
{
        const char *stream = getenv("JOURNAL_STREAM"); /* "DEVICE:INODE" */
        struct stat status;
        char *end;

        if (!stream || fstat(2, &status) < 0)
                return false;
        return strtoull(stream, &end, 10) == status.st_dev && *end == ':' &&
               strtoull(end + 1, NULL, 10) == status.st_ino;
}

/* The journal looks up in /proc which unit a sender belongs to. So the sender must live until then. */
static void wait_until_read(int fd)
{
        bool is_read = false;
        int unread = 0;

        for (int waited = 0; !is_read && waited < READ_MS_MAX; waited += PAUSE_MS) {
                is_read = ioctl(fd, SIOCOUTQ, &unread) < 0 || unread == 0;
                (void)poll(NULL, 0, PAUSE_MS);
        }
}

bool journal_send(int priority, const char *id, const char *text, bool ends)
{
        static const struct sockaddr_un journal = { .sun_family = AF_UNIX, .sun_path = "/run/systemd/journal/socket" };
        char message[4096];

        if (!journal_has_stderr())
                return false;
        int begin = snprintf(message, sizeof(message), "MESSAGE_ID=%s\nPRIORITY=%d\nSYSLOG_IDENTIFIER=%s\nMESSAGE=", id,
                             priority, program_invocation_short_name);
        (void)snprintf(message + begin, sizeof(message) - (size_t)begin, "%.2048s", text);
        sanitize_text(message + begin); /* a line end would begin the next field */
        int size = (int)strlen(message);
        message[size++] = '\n';
        _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd < 0 || sendto(fd, message, (size_t)size, MSG_NOSIGNAL | MSG_DONTWAIT, (const struct sockaddr *)&journal,
                             sizeof(journal)) != size)
                return false;
        if (ends)
                wait_until_read(fd);
        return true;
}

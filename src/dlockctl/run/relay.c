/* relay.c - passes the command's sd_notify(3) messages on to systemd, which listens only to the main process. */
#include "relay.h"

#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/tree.h"
#include "dlockctl/lease/notify.h"

/* The limits of systemd, and of the kernel. */
#define TEXT_BYTES PIPE_BUF
#define FILES_MAX 253
/* For a systemd whose queue is full. */
#define SEND_TIMEOUT_MS 100

void relay_open(struct relay *ret_relay)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        socklen_t size = sizeof(address);
        const int on = 1;

        *ret_relay = (struct relay){ .command = -1, .systemd = notify_open() };
        if (ret_relay->systemd >= 0)
                ret_relay->command = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        /* The kernel chooses an abstract name. It needs no directory, and goes with this process. */
        if (ret_relay->command >= 0 && setsockopt(ret_relay->command, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) == 0 &&
            bind(ret_relay->command, (struct sockaddr *)&address, sizeof(address.sun_family)) == 0 &&
            getsockname(ret_relay->command, (struct sockaddr *)&address, &size) == 0) {
                address.sun_path[0] = '@';
                (void)setenv("NOTIFY_SOCKET", address.sun_path, 1);
        } else {
                relay_close(ret_relay);
        }
}

void relay_close(struct relay *relay)
{
        cleanup_close(&relay->command);
        cleanup_close(&relay->systemd);
        *relay = (struct relay){ .command = -1, .systemd = -1 };
}

/* Everybody can send to an abstract socket, so the sender is checked. Its uid identifies a sender even if it has
 * exited. Its place in the process tree identifies one that has become another user. */
static bool is_trusted(const struct cmsghdr *part)
{
        struct ucred sender;

        (void)memcpy(&sender, CMSG_DATA(part), sizeof(sender));
        return sender.uid == 0 || sender.uid == getuid() || tree_is_below(sender.pid, getpid());
}

/* Removes the MAINPID lines, because the parent must stay the main process. Returns the size of the rest. */
static size_t drop_main_pid(char *text, size_t size)
{
        size_t kept = 0, length;

        for (size_t at = 0; at < size; at += length) {
                const char *end = memchr(text + at, '\n', size - at);

                length = end ? (size_t)(end + 1 - text) - at : size - at;
                if (length >= strlen("MAINPID") && memcmp(text + at, "MAINPID", strlen("MAINPID")) == 0)
                        continue;
                (void)memmove(text + kept, text + at, length);
                kept += length;
        }
        return kept;
}

static void close_files(const struct cmsghdr *files)
{
        for (size_t at = 0; CMSG_LEN(at + sizeof(int)) <= files->cmsg_len; at += sizeof(int)) {
                int fd;

                (void)memcpy(&fd, CMSG_DATA(files) + at, sizeof(fd));
                (void)close(fd);
        }
}

bool relay_pass_on(const struct relay *relay)
{
        union {
                struct cmsghdr header;
                char bytes[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(FILES_MAX * sizeof(int))];
        } control;
        char text[TEXT_BYTES];
        struct iovec data = { .iov_base = text, .iov_len = sizeof(text) };
        struct msghdr in = {
                .msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)
        };
        ssize_t size = relay->command < 0 ? -1 : recvmsg(relay->command, &in, MSG_CMSG_CLOEXEC);
        struct cmsghdr *files = NULL;
        bool trusted = false;

        if (size < 0)
                return false;
        for (struct cmsghdr *part = CMSG_FIRSTHDR(&in); part; part = CMSG_NXTHDR(&in, part))
                if (part->cmsg_type == SCM_RIGHTS)
                        files = part;
                else if (part->cmsg_type == SCM_CREDENTIALS)
                        trusted = is_trusted(part);
        data.iov_len = drop_main_pid(text, (size_t)size);
        if (trusted && data.iov_len > 0 && !(in.msg_flags & (MSG_TRUNC | MSG_CTRUNC))) {
                const struct msghdr out = {
                        .msg_iov = &data,
                        .msg_iovlen = 1,
                        .msg_control = files,
                        .msg_controllen = files ? files->cmsg_len : 0,
                };

                (void)poll(&(struct pollfd){ .fd = relay->systemd, .events = POLLOUT }, 1, SEND_TIMEOUT_MS);
                (void)sendmsg(relay->systemd, &out, MSG_NOSIGNAL);
        }
        if (files)
                close_files(files);
        return true;
}

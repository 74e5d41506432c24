#include "relay.h"

#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/tree_process.h"
#include "dlockctl/lease/notify.h"

/* systemd accepts no longer message, and the kernel passes no more descriptors with one. */
#define TEXT_BYTES PIPE_BUF
#define FILES_MAX 253
/* If the queue of systemd is full, a message waits this long for room. */
#define SEND_TIMEOUT_MS 100

/* Makes the socket tell who sends each message, and puts its name into $NOTIFY_SOCKET. */
static bool publish_socket(int fd)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        socklen_t size = sizeof(address);
        const int on = 1;

        if (setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0)
                return false;
        /* Without a path, the kernel chooses an abstract name. It needs no directory, and goes with this process. */
        if (bind(fd, (struct sockaddr *)&address, sizeof(address.sun_family)) < 0)
                return false;
        if (getsockname(fd, (struct sockaddr *)&address, &size) < 0)
                return false;
        address.sun_path[0] = '@'; /* stands for the zero byte that begins such a name */
        (void)setenv("NOTIFY_SOCKET", address.sun_path, /* replace= */ true);
        return true;
}

void relay_open(struct relay *ret_relay)
{
        *ret_relay = (struct relay){ .command = -1, .systemd = notify_open() };
        if (ret_relay->systemd >= 0)
                ret_relay->command = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (ret_relay->command < 0 || !publish_socket(ret_relay->command))
                relay_close(ret_relay);
}

void relay_close(struct relay *relay)
{
        cleanup_close(&relay->command);
        cleanup_close(&relay->systemd);
        *relay = (struct relay){ .command = -1, .systemd = -1 };
}

/* --- one message --- */

struct message {
        char text[TEXT_BYTES]; /* without a final zero byte */
        size_t size;
        bool is_truncated;
        bool has_trusted_sender;
        struct cmsghdr *files; /* the descriptors that came with it, inside "control"; or NULL */
        _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(FILES_MAX * sizeof(int))];
};

/* Everybody can send to an abstract socket, so the sender is checked. Its uid identifies a sender even if it has
 * exited. Its place in the process tree identifies one that has become another user. */
static bool is_trusted(const struct cmsghdr *part)
{
        struct ucred sender;

        (void)memcpy(&sender, CMSG_DATA(part), sizeof(sender));
        return sender.uid == 0 || sender.uid == getuid() || tree_is_below(sender.pid, getpid());
}

/* Fills a message that is all zero. Returns false if none is waiting. The caller must close its files. */
static bool receive_message(int fd, struct message *message)
{
        struct iovec text = { .iov_base = message->text, .iov_len = sizeof(message->text) };
        struct msghdr header = {
                .msg_iov = &text,
                .msg_iovlen = 1,
                .msg_control = message->control,
                .msg_controllen = sizeof(message->control),
        };
        const ssize_t size = recvmsg(fd, &header, MSG_CMSG_CLOEXEC);

        if (size < 0)
                return false;
        message->size = (size_t)size;
        message->is_truncated = (header.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0;
        for (struct cmsghdr *part = CMSG_FIRSTHDR(&header); part; part = CMSG_NXTHDR(&header, part)) {
                if (part->cmsg_type == SCM_RIGHTS)
                        message->files = part;
                else if (part->cmsg_type == SCM_CREDENTIALS)
                        message->has_trusted_sender = is_trusted(part);
        }
        return true;
}

static bool sets_main_pid(const char *line, size_t length)
{
        return length >= strlen("MAINPID") && memcmp(line, "MAINPID", strlen("MAINPID")) == 0;
}

/* This process must stay the main one. So "MAINPID=7\nREADY=1" becomes "READY=1". */
static void drop_main_pid(struct message *message)
{
        const char *line = message->text;
        const char *end = message->text + message->size;
        size_t kept_size = 0;

        while (line < end) {
                const char *newline = memchr(line, '\n', (size_t)(end - line));
                const char *next_line = newline ? newline + 1 : end;
                const size_t length = (size_t)(next_line - line);

                if (!sets_main_pid(line, length)) {
                        (void)memmove(message->text + kept_size, line, length);
                        kept_size += length;
                }
                line = next_line;
        }
        message->size = kept_size;
}

static void send_message(int fd, struct message *message)
{
        struct pollfd room = { .fd = fd, .events = POLLOUT };
        struct iovec text = { .iov_base = message->text, .iov_len = message->size };
        struct msghdr header = { .msg_iov = &text, .msg_iovlen = 1 };

        if (message->files) {
                header.msg_control = message->files;
                header.msg_controllen = message->files->cmsg_len;
        }
        (void)poll(&room, 1, SEND_TIMEOUT_MS);
        (void)sendmsg(fd, &header, MSG_NOSIGNAL);
}

static void close_files(const struct cmsghdr *files)
{
        const size_t count = (files->cmsg_len - CMSG_LEN(0)) / sizeof(int);

        for (size_t i = 0; i < count; i++) {
                int fd;

                (void)memcpy(&fd, CMSG_DATA(files) + i * sizeof(fd), sizeof(fd));
                (void)close(fd);
        }
}

bool relay_pass_on(const struct relay *relay)
{
        if (relay->command < 0)
                return false;

        struct message message = { .size = 0 };

        if (!receive_message(relay->command, &message))
                return false;
        drop_main_pid(&message);
        if (message.has_trusted_sender && !message.is_truncated && message.size > 0)
                send_message(relay->systemd, &message);
        if (message.files)
                close_files(message.files);
        return true;
}

/* system.c - the real versions of the functions in system.h. The simulator links its own instead. */
#include "libdlock/system.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "base/os/unit.h"

static void set_option(int fd, int level, int option, int value)
{
        (void)setsockopt(fd, level, option, &value, sizeof(value));
}

/* Sends small requests without delay, and lets TCP notice a dead peer after 30 seconds of silence: 15 idle seconds, and
 * then 3 probes of 5 seconds each. */
static void tune_tcp(int fd)
{
        set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
        set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 15);
        set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 5);
        set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

int socket_connect(const struct sockaddr *address, socklen_t size, int *ret_fd)
{
        _cleanup_close_ int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return -errno;
        if (address->sa_family != AF_UNIX)
                tune_tcp(fd);

        const int r = connect(fd, address, size) < 0 ? -errno : 0;
        if (r < 0 && r != -EINPROGRESS)
                return r;
        *ret_fd = TAKE_FD(fd);
        return r == 0 ? 0 : SOCKET_CONNECTING;
}

int socket_connected(int fd)
{
        struct pollfd ready = { .fd = fd, .events = POLLOUT };
        socklen_t size = sizeof(int);
        int error = 0;

        if (poll(&ready, 1, 0) != 1)
                return SOCKET_CONNECTING;
        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
                return -errno;
        return -error;
}

int socket_watch(int epoll, int fd, uint32_t before, uint32_t events)
{
        int operation = before == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;

        if (events == 0)
                operation = EPOLL_CTL_DEL;
        return epoll_ctl(epoll, operation, fd, &(struct epoll_event){ .events = events }) < 0 ? -errno : 0;
}

ssize_t socket_receive(int fd, void *data, size_t size)
{
        ssize_t n = recv(fd, data, size, MSG_DONTWAIT);

        return n < 0 ? -errno : n;
}

/* Sends the bytes together with a file descriptor; see socket_send in system.h. Any descriptor will do, so it sends one
 * of /dev/null. Returns -1 after a failure. */
static ssize_t send_with_descriptor(int socket, const void *data, size_t size)
{
        union {
                struct cmsghdr header;
                char capacity[CMSG_SPACE(sizeof(int))];
        } control = { .capacity = { 0 } };
        struct iovec part = { .iov_base = (void *)data, .iov_len = size };
        const struct msghdr message = {
                .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)
        };
        _cleanup_close_ int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);

        if (fd < 0)
                return -1;

        control.header.cmsg_len = CMSG_LEN(sizeof(int));
        control.header.cmsg_level = SOL_SOCKET;
        control.header.cmsg_type = SCM_RIGHTS;
        (void)memcpy(CMSG_DATA(&control.header), &fd, sizeof(fd));
        return sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

ssize_t socket_send(int fd, const void *data, size_t size, bool introduces)
{
        if (introduces) {
                const ssize_t sent = send_with_descriptor(fd, data, size);
                if (sent >= 0)
                        return sent;
        }

        const ssize_t n = send(fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
        return n < 0 ? -errno : n;
}

void socket_close(int fd)
{
        (void)close(fd);
}

/* Copies the text into the buffer "place", which has size_max + 1 bytes. It copies nothing if the text is too long, is
 * not valid UTF-8, or has control characters. */
static void set_text(char *place, size_t size_max, const char *text)
{
        size_t size = strlen(text);

        if (size <= size_max && name_is_clean_utf8(text, size))
                (void)memcpy(place, text, size + 1);
}

void process_describe(uint32_t pid, struct holder *ret_holder)
{
        char host[LIMIT_HOST_BYTES + 1] = "", unit[LIMIT_UNIT_BYTES + 1];

        *ret_holder = (struct holder){ .pid = pid };
        if (gethostname(host, sizeof(host)) == 0)
                set_text(ret_holder->host, LIMIT_HOST_BYTES, host);
        if (unit_find((pid_t)pid, unit))
                set_text(ret_holder->unit, LIMIT_UNIT_BYTES, unit);
}

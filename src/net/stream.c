#include "net/stream.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <linux/in6.h> /* after netinet/in.h */

#include "base/cleanup.h"

/* One read(2): a batch of client requests, a piece of an append. */
#define RECEIVE_BYTES 65536
/* Buffers that grew beyond this are given back when they are empty: idle connections cost little. */
#define KEEP_BYTES 16384
#define KEEP_SHRUNK_BYTES 512
/* What the kernel keeps for a peer that does not read. */
#define KERNEL_BYTES 16384

void stream_init(struct stream *stream, int fd)
{
        *stream = (struct stream){ .fd = fd };
}

void stream_done(struct stream *stream)
{
        cleanup_close(&stream->fd);
        bytes_done(&stream->in);
        bytes_done(&stream->out);
        bytes_done(&stream->wire);
        tls_free(stream->tls);
        *stream = (struct stream){ .fd = -1 };
}

static void compact(struct bytes *bytes, size_t *offset)
{
        if (*offset == bytes->size) {
                if (bytes->capacity > KEEP_BYTES)
                        bytes_done(bytes);
                bytes_clear(bytes);
                *offset = 0;
        } else if (*offset > RECEIVE_BYTES && *offset > bytes->size / 2) {
                bytes_drop(bytes, *offset);
                *offset = 0;
        }
}

/* As recv(2). There is no room for descriptors that come with the bytes, so the kernel drops them and says so. */
static ssize_t receive(struct stream *stream, void *buffer, size_t size)
{
        struct iovec part = { .iov_base = buffer, .iov_len = size };
        struct msghdr message = { .msg_iov = &part, .msg_iovlen = 1 };
        ssize_t n = recvmsg(stream->fd, &message, MSG_DONTWAIT);

        if (n > 0 && message.msg_flags & MSG_CTRUNC)
                stream->is_direct = true;
        return n;
}

/* Adds what came to the unread bytes. */
static int take_in(struct stream *stream, const void *data, size_t size)
{
        int r;

        if (!stream->tls) {
                bytes_put(&stream->in, data, size);
                return 0;
        }
        r = tls_take(stream->tls, data, size, &stream->in, &stream->wire);
        if (r < 0)
                (void)stream_send(stream);   /* it has the reason for the other side */
        if (r < 0 || tls_has_ended(stream->tls))
                (void)shutdown(stream->fd, SHUT_RD);
        return r;
}

void stream_encrypt(struct stream *stream, struct tls *tls)
{
        struct bytes received = stream->in;
        size_t offset = stream->in_offset;

        stream->tls = tls;
        stream->in = (struct bytes){ 0 };
        stream->in_offset = 0;
        (void)take_in(stream, received.data ? received.data + offset : NULL, received.size - offset);
        bytes_done(&received);
}

int stream_receive(struct stream *stream, size_t limit)
{
        /* Of the loop's one thread. On the stack every page of it would be touched at every call, as a protection of that. */
        static uint8_t buffer[RECEIVE_BYTES];
        bool some = false;
        int r;

        compact(&stream->in, &stream->in_offset);
        while (stream->in.size - stream->in_offset < limit) {
                size_t room = MIN(sizeof(buffer), limit - (stream->in.size - stream->in_offset));
                ssize_t n = receive(stream, buffer, room);

                if (n < 0 && errno == EINTR)
                        continue;
                if (n < 0 && errno == EAGAIN)
                        return some ? 1 : -EAGAIN;
                if (n < 0)
                        return -errno;
                if (n == 0)
                        return some ? 1 : take_in(stream, NULL, 0);  /* the end is seen again by the next call */
                r = take_in(stream, buffer, (size_t)n);
                if (r < 0)
                        return r;
                some = true;
                /* Encrypted bytes may become no plain ones, so limit would not end this. */
                if ((size_t)n < room || stream->tls)
                        return 1;
        }
        return some ? 1 : -EAGAIN;
}

const uint8_t *stream_unread(const struct stream *stream, size_t *ret_size)
{
        *ret_size = stream->in.size - stream->in_offset;
        return stream->in.data ? stream->in.data + stream->in_offset : (const uint8_t *)"";
}

void stream_take(struct stream *stream, size_t count)
{
        stream->in_offset += count;
}

void stream_shrink(struct stream *stream)
{
        bytes_drop(&stream->in, stream->in_offset);
        stream->in_offset = 0;
        if (stream->in.size == 0 && stream->in.capacity > KEEP_SHRUNK_BYTES)
                bytes_done(&stream->in);
        if (stream->out.size == 0 && stream->out.capacity > KEEP_SHRUNK_BYTES)
                bytes_done(&stream->out);
}

static int send_from(int fd, struct bytes *bytes, size_t *offset)
{
        while (*offset < bytes->size) {
                ssize_t n = send(fd, bytes->data + *offset, bytes->size - *offset, MSG_DONTWAIT | MSG_NOSIGNAL);

                if (n < 0 && errno == EINTR)
                        continue;
                if (n < 0 && errno == EAGAIN)
                        break;
                if (n < 0)
                        return -errno;
                *offset += (size_t)n;
        }
        compact(bytes, offset);
        return 0;
}

int stream_send(struct stream *stream)
{
        if (!stream->tls)
                return send_from(stream->fd, &stream->out, &stream->out_offset);
        if (stream->out.size > 0)
                tls_put(stream->tls, stream->out.data, stream->out.size, &stream->wire);
        stream->out_offset = stream->out.size;
        compact(&stream->out, &stream->out_offset);
        return send_from(stream->fd, &stream->wire, &stream->wire_offset);
}

size_t stream_unsent(const struct stream *stream)
{
        return stream->out.size - stream->out_offset + stream->wire.size - stream->wire_offset;
}

static int connect_to(int family, const struct sockaddr *socket_address, socklen_t size, int *ret_fd)
{
        _cleanup_close_ int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd < 0)
                return -errno;
        /* A node that joins will listen on the address that it connects from. A temporary address (RFC 8981) would expire. */
        if (family == AF_INET6)
                (void)setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &(int){ IPV6_PREFER_SRC_PUBLIC }, sizeof(int));
        if (connect(fd, socket_address, size) < 0 && errno != EINPROGRESS)
                return -errno;
        *ret_fd = TAKE_FD(fd);
        return 0;
}

int stream_connect(struct resolver *resolver, const struct address *address, int *ret_fd, const char **ret_problem)
{
        struct sockaddr_un local = { .sun_family = AF_UNIX };
        struct resolved found;
        int r;

        if (address->kind == ADDRESS_UNIX) {
                (void)snprintf(local.sun_path, sizeof(local.sun_path), "%.*s", (int)sizeof(local.sun_path) - 1, address->host);
                r = connect_to(AF_UNIX, (const struct sockaddr *)&local, sizeof(local), ret_fd);
        } else {
                r = resolver_find(resolver, address, &found, ret_problem);
                if (r < 0)
                        return r;
                r = connect_to(found.items[0].ss_family, (const struct sockaddr *)&found.items[0], resolved_size(&found.items[0]), ret_fd);
        }
        if (r < 0)
                *ret_problem = strerror(-r);
        return r;
}

int stream_connect_result(int fd)
{
        int error = 0;
        socklen_t size = sizeof(error);

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
                return -errno;
        return -error;
}

bool stream_is_unix(int fd)
{
        int family = AF_UNSPEC;
        socklen_t size = sizeof(family);

        return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &size) == 0 && family == AF_UNIX;
}

bool stream_has_ended(int fd)
{
        struct pollfd end = { .fd = fd, .events = POLLRDHUP };

        return poll(&end, 1, 0) > 0;
}

static void name_host(const struct sockaddr_storage *storage, char *buffer, size_t size)
{
        buffer[0] = 0;
        if (storage->ss_family == AF_INET)
                (void)inet_ntop(AF_INET, &((const struct sockaddr_in *)storage)->sin_addr, buffer, (socklen_t)size);
        else if (storage->ss_family == AF_INET6)
                (void)inet_ntop(AF_INET6, &((const struct sockaddr_in6 *)storage)->sin6_addr, buffer, (socklen_t)size);
}

void stream_peer_host(int fd, char *buffer, size_t size)
{
        struct sockaddr_storage storage = { 0 };
        socklen_t length = sizeof(storage);

        (void)getpeername(fd, (struct sockaddr *)&storage, &length);
        name_host(&storage, buffer, size);
}

void stream_local_host(int fd, char *buffer, size_t size)
{
        struct sockaddr_storage storage = { 0 };
        socklen_t length = sizeof(storage);

        (void)getsockname(fd, (struct sockaddr *)&storage, &length);
        name_host(&storage, buffer, size);
}

void stream_tune(int fd, bool detect_dead_host)
{
        static const struct {
                int level, name, value;
        } alive[] = {
                { SOL_SOCKET, SO_KEEPALIVE, 1 },
                { IPPROTO_TCP, TCP_KEEPIDLE, 2 },
                { IPPROTO_TCP, TCP_KEEPINTVL, 1 },
                { IPPROTO_TCP, TCP_KEEPCNT, 3 },
                { IPPROTO_TCP, TCP_USER_TIMEOUT, 5000 },
        };
        int on = 1;

        if (setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) < 0)
                return;                      /* a Unix socket */
        for (size_t i = 0; detect_dead_host && i < ARRAY_SIZE(alive); i++)
                (void)setsockopt(fd, alive[i].level, alive[i].name, &alive[i].value, sizeof(alive[i].value));
}

void stream_probe_seldom(int fd, bool seldom)
{
        int idle_s = seldom ? 4 : 2, timeout_ms = seldom ? 6000 : 5000;

        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
}

bool stream_is_stuck(int fd)
{
        struct tcp_info info;
        socklen_t size = sizeof(info);

        if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) < 0 || info.tcpi_last_ack_recv < 1000)
                return false;
        /* TCP can take an earlier cut for a long round trip. Then it waits for seconds before it backs off. */
        return info.tcpi_backoff >= 2 || (info.tcpi_unacked > 0 && info.tcpi_last_data_sent >= 1000);
}

/* TCP keeps its window, which a long path needs. The kernel doubles the size of a send buffer. */
void stream_limit_kernel(int fd)
{
        int unsent = KERNEL_BYTES, buffer = KERNEL_BYTES / 2;

        if (setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent)) < 0)
                (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof(buffer));
}

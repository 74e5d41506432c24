#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "web/http/server_internal.h"

static void forget_port(struct sockaddr_storage *address)
{
        if (address->ss_family == AF_INET)
                ((struct sockaddr_in *)address)->sin_port = 0;
        else if (address->ss_family == AF_INET6)
                ((struct sockaddr_in6 *)address)->sin6_port = 0;
}

/* The same user of this host, or the same other host. */
static bool are_same(const struct peer *a, const struct peer *b)
{
        if (a->kind != b->kind)
                return false;
        return a->kind == OWNER_LOCAL ? a->uid == b->uid : memcmp(&a->address, &b->address, sizeof(a->address)) == 0;
}

bool connections_use(const struct server *server, struct peer *asker, enum share share, size_t amount)
{
        static const struct {
                size_t all, same, remote;
        } limits[] = {
                [SHARE_CONNECTIONS] = { WEB_CONNECTIONS_MAX, WEB_CONNECTIONS_OF_ONE_MAX,
                                        WEB_CONNECTIONS_OF_OTHERS_MAX },
                [SHARE_STREAMS] = { WEB_STREAMS_MAX, WEB_STREAMS_OF_ONE_MAX, WEB_STREAMS_MAX },
                [SHARE_ANSWER_BYTES] = { WEB_ANSWERS_BYTES_MAX, WEB_ANSWERS_OF_ONE_BYTES_MAX,
                                         WEB_ANSWERS_OF_OTHERS_BYTES_MAX },
        };
        size_t all = amount, same = amount, remote = amount;
        const struct peer *peer;

        LIST_FOREACH(peer, &server->peers, link) {
                all += peer->uses[share];
                same += are_same(peer, asker) ? peer->uses[share] : 0;
                remote += peer->kind == OWNER_REMOTE ? peer->uses[share] : 0;
        }
        if (all > limits[share].all || same > limits[share].same ||
            (asker->kind == OWNER_REMOTE && remote > limits[share].remote))
                return false;
        asker->uses[share] = amount;
        return true;
}

static void remove_peer(struct server *server, struct peer *peer)
{
        LIST_REMOVE(peer, link);
        server->idle_since = clock_monotonic_ms();
        free(peer);
}

static struct peer *find_peer(const struct server *server, int fd)
{
        struct peer *peer;

        LIST_FOREACH(peer, &server->peers, link)
                if (peer->fd == fd)
                        return peer;
        return NULL;
}

static void on_connection(void *context, _unused_ uint32_t events)
{
        const struct listener *listener = context;
        struct server *server = listener->server;
        struct peer *peer;
        socklen_t size = sizeof(peer->address);
        int fd = listen_accept(listener->fd), buffer = WEB_SEND_BUFFER_BYTES;

        if (fd < 0)
                return;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof(buffer));
        peer = alloc_zeroed(1, sizeof(*peer));
        peer->fd = fd;
        peer->kind = owner_of_peer(fd, &peer->uid);
        (void)getpeername(fd, (struct sockaddr *)&peer->address, &size);
        forget_port(&peer->address);
        if (!connections_use(server, peer, SHARE_CONNECTIONS, 1)) {
                free(peer);
                (void)close(fd);
                return;
        }
        LIST_INSERT_HEAD(&server->peers, peer, link);
        /* It closes the descriptor in any case. */
        if (MHD_add_connection(server->daemon, fd, (const struct sockaddr *)&peer->address, size) != MHD_YES &&
            find_peer(server, fd) == peer)
                remove_peer(server, peer);
        loop_want_turn(server->iteration);
}

void connections_notify(void *context, struct MHD_Connection *connection, void **peer,
                        enum MHD_ConnectionNotificationCode code)
{
        struct server *server = context;

        if (code == MHD_CONNECTION_NOTIFY_STARTED)
                *peer = find_peer(server,
                                  MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
        else if (*peer)
                remove_peer(server, *peer);
}

int connections_listen(struct server *server, const struct listen_sockets *sockets)
{
        for (size_t i = 0; i < sockets->count; i++) {
                struct listener *listener = &server->listeners[i];
                int r;

                *listener = (struct listener){ .server = server, .fd = sockets->fds[i] };
                r = loop_add_io(server->loop, listener->fd, EPOLLIN, on_connection, listener, &listener->source);
                if (r < 0)
                        return r;
                server->listener_count++;
        }
        return 0;
}

void connections_stop(struct server *server)
{
        while (server->listener_count > 0)
                loop_source_free(server->listeners[--server->listener_count].source);
}

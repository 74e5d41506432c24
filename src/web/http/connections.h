/* connections.h - accepts HTTP connections, passes them to libmicrohttpd, and closes them.
 *
 * Here a struct peer is one HTTP connection, and not another node. This module makes and frees the peers, which are
 * listed in server->peers. An "exchange" is the request that a peer is serving.
 *
 * A connection above the limit is a "spare". It gets one answer, so that its client learns why it is refused, or can
 * still release a lock.
 *
 * libmicrohttpd owns the descriptor, and closes it at the end. A client that still sends a long request would then get
 * a reset instead of its status. So the connection "lingers": a copy of the descriptor stays open, and its input is
 * discarded, until the client closes its end or a few seconds have passed. */
#pragma once

#include <microhttpd.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "net/listen.h"
#include "net/owner.h"
#include "web/http/hangup.h"
#include "web/http/linger.h"

/* What clients share. limits.h has the amounts. */
enum share { SHARE_CONNECTIONS, SHARE_WAITS, SHARE_STREAMS, SHARE_ANSWER_BYTES, SHARE_COUNT };

/* A connection, and who is at its other end. */
struct peer {
        LIST_ENTRY(peer) link;
        struct server *server;
        int fd; /* belongs to libmicrohttpd; while it lingers, a copy */
        enum owner_kind kind;
        uid_t uid;                       /* of a user of this host, with OWNER_LOCAL */
        struct sockaddr_storage address; /* without the port */
        struct exchange *exchange;       /* the request that it is serving, or NULL */
        size_t uses[SHARE_COUNT];        /* waits, streams and answers count until their exchange ends */
        bool is_spare;                   /* it is above the limit of connections */
        bool is_last_answer;             /* we have told its client that the connection ends */
        struct hangup_watch hangup;
        struct lingering linger;
};

/* Returns 0 or -errno. The sockets stay the caller's. */
int connections_listen(struct server *server, const struct listen_sockets *sockets);
/* Accepts no more connections. */
void connections_stop(struct server *server);
/* Closes the lingering connections. Call it after libmicrohttpd has stopped, which has ended the others. */
void connections_done(struct server *server);

/* libmicrohttpd calls this when it takes a connection over, and when it closes one. It keeps *peer in between. */
void connections_notify(void *context, struct MHD_Connection *connection, void **peer,
                        enum MHD_ConnectionNotificationCode code);
/* Returns the peer that libmicrohttpd keeps for this connection. */
struct peer *connections_get_peer(struct MHD_Connection *connection);

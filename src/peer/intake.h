/* intake.h - accepts connections from other nodes, and reads their first bytes, at a limited pace.
 *
 * Anyone who reaches the port can flood it with connections and TLS handshakes. The node has one event loop, which must
 * still send heartbeats and answer clients. So each iteration of that loop has two budgets, one for accepting and one
 * for handshakes. What does not fit waits for the next iteration.
 *
 * The "hub" owns the listening sockets and all connections, which are called "links". An accepted link is a "stranger"
 * until it has proved to be a member. Its first message is the "hello", which may come in plain or inside TLS. */
#pragma once

#include "peer/hub.h"

struct listener {
        struct peer_hub *hub;
        int fd;
};

/* This is hub->intake. Only intake.c changes it. Times are in milliseconds. */
struct intake {
        struct listener listeners[LISTEN_FDS_MAX];
        unsigned accepts_left;    /* in this iteration */
        unsigned handshakes_left; /* in this iteration */
        bool is_paused;           /* descriptors or memory have run out, so nothing is accepted before resume_at */
        uint64_t resume_at;
        uint64_t crowded_notice_at; /* when to log again that there are too many strangers */
};

/* This is link->intake. Only intake.c changes it. */
struct link_intake {
        size_t early_bytes;  /* received before the hello was complete */
        bool is_tls_delayed; /* its handshake waits for a later iteration, and nothing is read meanwhile */
};

/* Adds the hub's sockets to the event loop. Returns 0 or -errno. The hub frees the event sources, also after a failure.
 */
int hub_listen(struct peer_hub *hub);
/* Ends the pause in accepting when its time is over. Call it at each tick. */
void hub_listen_again(struct peer_hub *hub);
/* Renews both budgets, and begins the TLS handshakes that had to wait. */
void hub_begin_iteration(struct peer_hub *hub);
/* Reads from an accepted link whose hello is not complete. Returns a positive number if bytes have arrived, 0 if the
 * other end has closed, and otherwise -errno. -EAGAIN also means that the TLS handshake has to wait. */
int hub_receive_before_hello(struct peer_link *link);

/* connection.h - the connections of Redis clients, which take turns in the event loop.
 *
 * A connection passes the commands from its socket to its "pipeline", which runs them and returns their replies in
 * order. It frees itself when its client has sent its last command and has all replies.
 *
 * A "stranger" is the connection of a user who is not served. It stays until its first command gets the error. */
#pragma once

#include "redis/request.h"

/* All connections of the server. Only connection.c changes this. */
struct connection_set {
        struct requests *requests;     /* what all pipelines share, with the event loop */
        TAILQ_HEAD(, connection) list; /* the oldest first */
        size_t count;                  /* includes the strangers */
        size_t stranger_count;
        size_t served_max;
        size_t unsent_bytes; /* of the replies in all buffers */
        uint64_t last_id;
};

void connection_set_init(struct connection_set *set, struct requests *requests, size_t served_max);
/* Closes all connections. Call requests_done() before. */
void connection_set_done(struct connection_set *set);

/* Takes over an accepted socket. Above served_max, the client gets an error, and the socket is closed.
 * Returns false if the client is a stranger. */
bool connection_set_add(struct connection_set *set, int fd);

/* A stop of the server has three steps. From the first one on, only the commands that have arrived still run. */
void connection_set_begin_stop(struct connection_set *set);
/* Call this repeatedly. It closes each connection whose client has read its last reply, or has had time to do so. */
void connection_set_close_finished(struct connection_set *set, uint64_t now_ms);
/* The connections that are left take no more commands at all. */
void connection_set_quit(struct connection_set *set);

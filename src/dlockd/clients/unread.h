/* unread.h - limits the memory for answers that clients do not read.
 *
 * When a client's socket is full, its answers stay in a buffer of the node. This module counts these buffers for each
 * connection, and adds them up in the field output_memory of its user and of the table of all connections. The node
 * defends itself in three steps:
 *
 *   1. If a client has many unread answers, the node takes no more of its requests, and holds back its long answers
 *      and its watches. Other requests that the node has already taken are still answered.
 *   2. It disconnects a client that reads nothing for a long time.
 *   3. If one user or all users together exceed their limit, it disconnects the slowest clients. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;

/* This is connection->unread. Only unread.c changes it, and the two sums. */
struct unread {
        /* The size of the buffer if the last send has left bytes in it, and otherwise 0. While this is above 0, the
         * connection is in the list user->unread. */
        size_t memory;
        uint64_t blocked_at_ms; /* sending has made no progress since this time */
        uint64_t read_at_ms;    /* when the client last read from a full socket; 0 if it never did */
};

/* Returns true if the client has read enough of its answers, so that the node may write more. */
bool unread_has_capacity(const struct connection *connection);
/* Updates the counts after an attempt to send. has_sent says whether the socket has taken any bytes. */
void unread_note_send(struct connection *connection, bool has_sent);
/* Enforces the limits of this connection's user and of the node. It may free this connection, or any other. */
void unread_enforce_limits(const struct connection *connection);
/* Returns true if the client has read nothing for too long. */
bool unread_has_stalled(const struct connection *connection);
/* Frees the connection, with a warning unless there was one recently. */
void unread_disconnect(struct connection *connection);
/* Takes the connection out of the counts, before it is freed. */
void unread_forget(struct connection *connection);

/* flow.h - reads the requests of clients and sends their answers, so that no client can keep the node from others.
 *
 * An iteration of the event loop does a limited amount of work for clients, which table->work counts. One request is
 * one unit. A readable connection is served at once, unless a limit is reached. It then goes through these steps:
 *
 *   1. It has a "backlog", and epoll stops reporting it as readable. Requests stay in the kernel, so the sender blocks.
 *   2. When nothing holds it back any more, it joins the queue table->readers, which serves users round-robin.
 *   3. It is served from that queue. When no input is left over, the backlog ends.
 *
 * A request is "waiting" from the time the node takes it until the node answers it. The number of waiting requests that
 * one user may have is its "share". Requests that wait for a lock or for a change have other limits.
 *
 * A connection with new answers is "dirty". It is in the list table->dirty until the end of the iteration, when all its
 * answers are sent together. unread.h deals with clients that do not read them. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct connection_table;

/* Handles the events of epoll. It may free the connection. */
void flow_ready(struct connection *connection, uint32_t events);
/* Sends answers, and takes requests that had to wait. It may free any connection. Returns true if another iteration is
 * needed. */
bool flow_iterate(struct connection_table *table);
/* Call it regularly. Once a second, it frees the connections of stalled clients, and resumes others. */
void flow_tick(struct connection_table *table);
/* Takes the connection out of the queues, before it is freed. */
void flow_forget(struct connection *connection);

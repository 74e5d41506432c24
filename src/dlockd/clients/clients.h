/* clients.h - the connections of clients, their requests and their answers.
 *
 * A request passes through these files:
 *
 *   connection.c       accepts the client, and answers its hello
 *   identify.c         finds the client's user; holder_check.c corrects what the client says about its host
 *   flow.c             reads requests, round-robin among users (fair.c) and within each user's limits (share.c)
 *   dispatch.c         passes each request to the replica or the store, and keeps it until the answer comes
 *   dispatch_pages.c   queues long answers, and writes them round-robin among users
 *   log_read.c         fetches pages of the log from the store
 *
 * These files write the answers:
 *
 *   outcome.c   to changes             watch.c                 to watches
 *   page.c      to checks and lists    status.c, ../links.c    about the node and its cluster
 *   history.c   from the log           backup.c and invite.c   to operators
 *
 * departed.c gives up the waits and holds of a process that has died. rules.c answers requests about rules. For that,
 * name_desk.c finds the names of users, and preview.c finds the users whom a new rule would refuse. */
#pragma once

#include "dlockd/daemon.h"

/* Creates the table of connections, which takes over the listening descriptors. Returns 0 or -errno. */
int connection_table_new(struct daemon *daemon, struct listen_sockets *sockets, struct connection_table **ret_table);
/* Accepts NULL; returns NULL. */
struct connection_table *connection_table_free(struct connection_table *table);

/* Passes an answer of the replica to its client. */
void connection_answer(struct connection_table *table, const struct replica_answer *answer);
/* Call this when the store has made a backup, or has read a piece of a backup. It sends the result to the client that
 * asked. After a failure, the parameter "event" is NULL, and "why" has the reason. */
void connection_backup(struct connection_table *table, const struct read_request *request,
                       const struct store_event *event, const char *why);
/* Call this when the store has read a page of the log for a client. If the read failed, "event" is NULL. */
void connection_history(struct connection_table *table, const struct read_request *request,
                        const struct store_event *event);
/* Handles a NODE_USER message. With such a message, another node asks for the name of a user, or replies with that
 * name. The parameter "from" is the id of the node that sent it. */
void connection_user_message(struct connection_table *table, uint64_t from, const struct node_message *message);
/* Sends the queued answers, and takes requests that had to wait. Call it once per iteration. */
void connection_flush(struct connection_table *table);
/* Closes the connections of clients that send no hello in time, or do not read their answers. */
void connection_tick(struct connection_table *table, uint64_t now);
/* Pauses (hold is true) or resumes the reading of requests. During the pause, the node still sends answers. */
void connection_hold(struct connection_table *table, bool hold);
/* True: a client seems to be dying. A stopping node waits for that, so that it can release the client's locks. */
bool connection_expects_death(const struct connection_table *table);
/* Tells all clients that this node stops, and accepts no new ones. */
void connection_stop(struct connection_table *table);
size_t connection_count(const struct connection_table *table);
/* The highest number of connections that the node accepts. */
size_t connection_count_max(const struct connection_table *table);
/* Returns how close the node is to refusing new clients, as a percentage. From 100 on, it refuses some. The result is
 * the higher of two usages: that of the limit for all connections, and that of the limit for one user. It is 100 while
 * the node lacks file descriptors. *ret_user gets the user or remote host with the most connections, or "". */
size_t connection_percent_used(struct connection_table *table, const char **ret_user);

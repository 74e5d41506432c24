/* clients.h - the connections of clients, their requests and their answers.
 *
 * connection.c accepts clients, whose sockets are all behind one epoll descriptor. host.c names their users and hosts.
 * flow.c reads the users round-robin (fair.c), each within its share (share.c). dispatch.c gives each request to the
 * replica or the store, and keeps it until the answer. dispatch_pages.c writes long answers round-robin. These files
 * write the answers:
 *
 *   outcome.c   to changes                 watch.c    to watches
 *   page.c      to checks and lists        status.c    about the node and its cluster
 *   history.c   from the log               backup.c and invite.c, to operators
 *
 * departed.c gives up the waits and holds of a process that has died. rules.c answers about rules, with the names of
 * users (uid_lookup.c) and the preview of a change (preview.c). */
#pragma once

#include "dlockd/daemon.h"

/* 0 or -errno. Takes over the listening descriptors. */
int connection_table_new(struct daemon *daemon, struct listen_sockets *sockets, struct connection_table **ret_table);
/* Accepts NULL; returns NULL. */
struct connection_table *connection_table_free(struct connection_table *table);

/* Passes an answer of the replica to its client. */
void connection_answer(struct connection_table *table, const struct replica_answer *answer);
/* The store has made a backup, or read a piece. After a failure, event is NULL and why has the reason. */
void connection_backup(struct connection_table *table, const struct read_request *request,
                       const struct store_event *event, const char *why);
/* The store's answer to a history request; event NULL: it could not be read. */
void connection_history(struct connection_table *table, const struct read_request *request,
                        const struct store_event *event);
/* Another node asks for the name of a user, or tells it. */
void connection_user_message(struct connection_table *table, uint64_t from, const struct node_message *message);
/* Sends what is queued, and takes requests that had to wait. Once per iteration. */
void connection_flush(struct connection_table *table);
/* Closes connections that send no hello in time, or do not read. */
void connection_tick(struct connection_table *table, uint64_t now);
/* While the table is held, the node reads no requests. It still sends answers. */
void connection_hold(struct connection_table *table, bool hold);
/* Tells all clients that this node stops, and accepts no new ones. */
void connection_stop(struct connection_table *table);
size_t connection_count(const struct connection_table *table);
/* The highest number of connections that the node accepts. */
size_t connection_count_max(const struct connection_table *table);
/* How near the node is to the first of its limits for connections. From 100 on, it turns clients away.
 * *ret_user: the user or remote host with the most connections, or "". */
size_t connection_percent_used(struct connection_table *table, const char **ret_user);

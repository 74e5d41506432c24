/* dispatch_pages.h - decides when the node writes a long answer, a "page", such as a thousand rows of a list.
 *
 * A page costs much time and memory, so each iteration of the event loop writes only a few. A request (struct waiting)
 * waits for its turn on two levels:
 *
 *   1. Each connection has a list of its requests in their order, connection->pages.
 *   2. If its client has read enough of its earlier answers, the connection stands in a queue of the table of all
 *      connections, through connection->pager. Its first request decides in which: table->histories if that needs
 *      the disk, and otherwise table->pages.
 *
 * Both queues serve users round-robin (fair.h). If alice asks for three pages and then bob for one, the order is alice,
 * bob, alice, alice. Only this module adds to these lists and queues, or takes from them. */
#pragma once

#include <stdbool.h>

struct connection;
struct connection_table;
struct waiting;

/* Appends the request to the list of its connection, which still owns it. */
void dispatch_queue_page(struct waiting *waiting);
/* Removes the request from that list, and the connection from its queue. */
void dispatch_leave_pages(struct connection *connection, struct waiting *waiting);
/* Queues the connection if it has a request in its list, and its client has room. Call it again when the client has
 * read more. A connection that is queued already keeps its place. */
void dispatch_offer_page(struct connection *connection);
/* Serves a limited number of requests. Call it once per iteration. */
void dispatch_write_pages(struct connection_table *table);
/* Returns true if dispatch_write_pages has more to do right now. */
bool dispatch_has_pages_due(const struct connection_table *table);

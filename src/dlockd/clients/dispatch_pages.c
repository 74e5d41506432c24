/* dispatch_pages.c - decides when the node writes a page. A page is a long answer, such as a part of a list.
 *
 * A page costs much time and memory, so it is not written at once. The request waits in the list of its connection.
 * When the client has read enough of its earlier answers, the connection joins a queue that serves users round-robin
 * (fair.h). Each iteration writes a few pages from that queue. Pages of the history have a second queue, because the
 * store must read them first. */
#include "base/cleanup.h"
#include "dlockd/clients/connection_internal.h"
#include "dlockd/clients/page.h"
#include "store/history.h"

/* An iteration stops writing pages after LIMIT_PAGES_PER_TURN_BYTES. Each page counts as at least this many bytes, so
 * that the number of small pages is limited too. */
#define PAGE_BYTES_MIN 1024

void dispatch_queue_page(struct waiting *waiting)
{
        waiting->is_in_pages = true;
        TAILQ_INSERT_TAIL(&waiting->connection->pages, waiting, page_link);
        dispatch_offer_page(waiting->connection);
}

void dispatch_leave_pages(struct connection *connection, struct waiting *waiting)
{
        waiting->is_in_pages = false;
        TAILQ_REMOVE(&connection->pages, waiting, page_link);
        fair_remove(&connection->pager);
}

void dispatch_offer_page(struct connection *connection)
{
        const struct waiting *waiting = TAILQ_FIRST(&connection->pages);

        if (!waiting || !unread_has_capacity(connection))
                return;
        /* waiting->fresh is false if this node's table of locks has not reached the state that the request demands. The
         * answer to a HISTORY request is then a failure. That needs no read from the store, so the request goes into
         * the ordinary queue. */
        if (waiting->type == WIRE_HISTORY && waiting->fresh)
                fair_add(&connection->table->histories, &connection->user->histories, &connection->pager);
        else
                fair_add(&connection->table->pages, &connection->user->pages, &connection->pager);
}

/* The queue holds connections. This function returns the first request of the next connection, or NULL if there is
 * none. If that connection has more requests for pages, it joins a queue again.
 *
 * A connection with too many unread answers is skipped, and leaves the queue. It joins again when the client has read
 * more. */
static struct waiting *take_page(struct fair_queue *queue)
{
        struct fair_item *item;

        while ((item = fair_take(queue))) {
                struct connection *connection = FAIR_OWNER(item, struct connection, pager);
                struct waiting *waiting = TAILQ_FIRST(&connection->pages);

                if (!unread_has_capacity(connection))
                        continue;
                dispatch_leave_pages(connection, waiting);
                dispatch_offer_page(connection);
                return waiting;
        }
        return NULL;
}

/* Asks the store for the log entries that a HISTORY request wants. The result goes to connection_history. If
 * request->exact is set, the result also has records that are not in the log (store/history.h). They say which waiter
 * got a lock, and what operators did in entries that have since been trimmed. */
static void read_history(const struct connection *connection, const struct waiting *waiting)
{
        const struct wire_request *request = waiting->request;
        const struct read_request read = { .kind = READ_HISTORY,
                                           .connection = connection->id,
                                           .tag = (uint64_t)(uintptr_t)waiting };
        const char *lock = request->name.size ? request->name.text : NULL;
        struct daemon *daemon = connection->table->daemon;
        uint64_t cookie = daemon_read_cookie(daemon, &read), applied = replica_applied(daemon->replica);

        if (request->exact)
                store_read_exact_history(daemon->store, cookie, lock, request->after_index, applied, request->limit);
        else
                store_read_history(daemon->store, cookie, lock, request->after_index, request->limit);
}

/* A page may have a thousand rows, so an iteration writes only a few pages.
 *
 * The store serves reads in the order of their arrival. If it got all HISTORY requests at once, one user with many
 * requests could make all others wait. So this function gives the store one HISTORY request, and sets reads_history. It
 * holds back the next request until connection_history clears that flag.
 *
 * Previews of rules also read the log, but do not wait in a queue (rules_read_log). Their results go to
 * connection_history too, so they can clear the flag early. */
void dispatch_write_pages(struct connection_table *table)
{
        struct waiting *waiting;
        size_t written = 0;

        while (written < LIMIT_PAGES_PER_TURN_BYTES && (waiting = take_page(&table->pages))) {
                struct bytes *out = connection_out(waiting->connection);
                size_t before = out->size;

                /* A parked request is a watch, and not a page. It is in this queue because its client had too many
                 * unread answers (admit_or_queue_watch in dispatch_waiting.c). Now the client has read enough, so
                 * watch.c may write the answer. */
                if (waiting->state == WAITING_WATCHES) {
                        watch_resume(table->watch, &waiting->watcher);
                        continue;
                }
                dispatch_write_page(waiting, out);
                written += MAX(out->size - before, (size_t)PAGE_BYTES_MIN);
                dispatch_forget(waiting->connection, waiting);
        }
        if (!table->reads_history && (waiting = take_page(&table->histories))) {
                table->reads_history = true;
                read_history(waiting->connection, waiting);
        }
}

void connection_history(struct connection_table *table, const struct read_request *request,
                        const struct store_event *event)
{
        struct connection *connection = connection_find(table, request->connection);
        struct waiting *waiting = (struct waiting *)(uintptr_t)request->tag;

        table->reads_history = false;
        daemon_want_turn(table->daemon);
        /* If the connection has closed during the read, the request was freed with it, and "waiting" must not be
         * used. */
        if (!connection)
                return;
        if (waiting->type == WIRE_PREVIEW) {
                rules_take_log(waiting, event);
                return;
        }
        page_write_history(table->daemon, connection_out(connection), waiting->request, event);
        dispatch_forget(connection, waiting);
}

/* dispatch_pages.c - queues the requests for long answers, and gives each its turn. */
#include "dlockd/clients/dispatch_pages.h"

#include <assert.h>

#include "base/cleanup.h"
#include "dlockd/clients/connection_internal.h"
#include "dlockd/clients/log_read.h"

/* An iteration stops writing pages after LIMIT_PAGES_PER_TURN_BYTES. Each page counts as at least this many bytes, so
 * that the number of small pages is limited too. */
#define PAGE_BYTES_MIN 1024

/* Where the answer to a request comes from. */
enum page_source {
        PAGE_FROM_MEMORY, /* it is written at once when its turn comes */
        PAGE_FROM_DISK,   /* the store must read the log first */
        PAGE_FROM_WATCH,  /* a watch has changes of locks to report, and has waited here until its client has room */
};

static enum page_source find_source(const struct waiting *waiting)
{
        if (waiting->state == WAITING_WATCHES)
                return PAGE_FROM_WATCH;
        /* A request is not "fresh" if this node has not caught up as far as the client demands. The answer is then a
         * failure, which needs no disk. */
        if (waiting->type == WIRE_HISTORY && waiting->fresh)
                return PAGE_FROM_DISK;
        return PAGE_FROM_MEMORY;
}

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
        if (find_source(waiting) == PAGE_FROM_DISK)
                fair_add(&connection->table->histories, &connection->user->histories, &connection->pager);
        else
                fair_add(&connection->table->pages, &connection->user->pages, &connection->pager);
}

/* Removes and returns the first request of the next connection. Returns NULL if no client has room for a page. */
static struct waiting *take_request(struct fair_queue *queue)
{
        for (struct fair_item *item = fair_take(queue); item; item = fair_take(queue)) {
                struct connection *connection = FAIR_OWNER(item, struct connection, pager);
                struct waiting *waiting = TAILQ_FIRST(&connection->pages);

                /* Other answers have used up the room. The connection is offered again when its client has read more.
                 */
                if (!unread_has_capacity(connection))
                        continue;

                assert(waiting);
                dispatch_leave_pages(connection, waiting);
                dispatch_offer_page(connection); /* for its next request */
                return waiting;
        }
        return NULL;
}

/* Gives a request from table->pages its turn. Returns the bytes that count towards the limit of this iteration. */
static size_t serve_request(struct waiting *waiting)
{
        struct connection *connection = waiting->connection;
        struct bytes *out = connection_out(connection);
        const size_t size_before = out->size;

        if (find_source(waiting) == PAGE_FROM_WATCH) {
                watch_resume(connection->table->watch, &waiting->watcher); /* watch.c will write the answer */
                return 0;
        }

        dispatch_write_page(waiting, out);
        const size_t page_bytes = out->size - size_before;
        dispatch_forget(connection, waiting); /* frees the request */
        return MAX(page_bytes, (size_t)PAGE_BYTES_MIN);
}

static void serve_pages(struct connection_table *table)
{
        size_t written = 0;

        while (written < LIMIT_PAGES_PER_TURN_BYTES) {
                struct waiting *waiting = take_request(&table->pages);

                if (!waiting)
                        return;
                written += serve_request(waiting);
        }
}

/* The store serves reads in the order of their arrival. If it got all requests at once, one user with many of them
 * could make all others wait. So it gets one at a time. */
static void serve_histories(struct connection_table *table)
{
        if (log_read_is_busy(table))
                return;

        const struct waiting *waiting = take_request(&table->histories);
        if (waiting)
                log_read_for_history(waiting);
}

void dispatch_write_pages(struct connection_table *table)
{
        serve_pages(table);
        serve_histories(table);
}

bool dispatch_has_pages_due(const struct connection_table *table)
{
        if (!TAILQ_EMPTY(&table->pages))
                return true;
        return !TAILQ_EMPTY(&table->histories) && !log_read_is_busy(table);
}

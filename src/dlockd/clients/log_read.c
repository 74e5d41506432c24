/* log_read.c - passes reads of the log to the store, and their results to the requests. */
#include "dlockd/clients/log_read.h"

#include "dlockd/clients/connection_internal.h"
#include "dlockd/clients/page.h"
#include "store/history.h"

/* The cookie comes back with the result. It has the address of the request, and the id of its connection. */
static uint64_t make_cookie(const struct waiting *waiting)
{
        const struct read_request read = {
                .kind = READ_HISTORY,
                .connection = waiting->connection->id,
                .tag = (uint64_t)(uintptr_t)waiting,
        };

        return daemon_read_cookie(waiting->connection->table->daemon, &read);
}

void log_read_for_history(const struct waiting *waiting)
{
        const struct wire_request *request = waiting->request;
        const char *lock = request->name.size > 0 ? request->name.text : NULL;
        struct connection_table *table = waiting->connection->table;
        struct store *store = table->daemon->store;
        const uint64_t applied = replica_applied(table->daemon->replica);
        const uint64_t cookie = make_cookie(waiting);

        table->reads_history = true;
        /* An exact history also has records that are not in the log (store/history.h). They say which waiter got a
         * lock, and what operators did in entries that have since been trimmed. */
        if (request->exact)
                store_read_exact_history(store, cookie, lock, request->after_index, applied, request->since_wall_ms,
                                         request->limit);
        else
                store_read_history(store, cookie, lock, request->after_index, request->limit);
}

void log_read_for_preview(const struct waiting *waiting, uint64_t after_index)
{
        struct store *store = waiting->connection->table->daemon->store;

        store_read_history(store, make_cookie(waiting), /* lock= */ NULL, after_index, LIMIT_PAGE_ROWS);
}

bool log_read_is_busy(const struct connection_table *table)
{
        return table->reads_history;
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

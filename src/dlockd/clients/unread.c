/* unread.c - counts unsent answers, and chooses the clients to disconnect. */
#include "dlockd/clients/unread.h"

#include <assert.h>

#include "base/diag.h"
#include "dlockd/clients/connection_internal.h"

/* With more unsent bytes than this, the node takes no more requests from a connection, and holds back its long answers
 * and its watches. The tight limit applies while all connections of its user together use more than BUSY_USER_BYTES. */
#define CAPACITY_BYTES (LIMIT_CONNECTION_UNSENT_BYTES / 4)
#define TIGHT_CAPACITY_BYTES 4096
#define BUSY_USER_BYTES (LIMIT_USER_UNREAD_BYTES / 4)
/* A client that has no further requests may leave this many bytes unread for any time, without counting as stalled. */
#define PAUSED_BYTES (128 * 1024)
#define WARNING_INTERVAL_MS 60000

/* While a user is over LIMIT_USER_UNREAD_BYTES, a loop in unread_enforce_limits closes that user's connections one by
 * one. Closing the last one would free the struct user, which the loop still reads. So one connection alone must never
 * reach that limit. */
static_assert(LIMIT_USER_UNREAD_BYTES >= 4 * LIMIT_CONNECTION_UNSENT_BYTES, "a user keeps its last connection");

/* --- counting --- */

/* Records that the connection now uses this many bytes for unsent answers, and updates the sums of its user and of the
 * node. */
static void set_output_memory(struct connection *connection, size_t bytes)
{
        struct user *user = connection->user;

        if (connection->unread.memory == 0 && bytes > 0)
                TAILQ_INSERT_TAIL(&user->unread, connection, unread_link);
        else if (connection->unread.memory > 0 && bytes == 0)
                TAILQ_REMOVE(&user->unread, connection, unread_link);
        user->output_memory += bytes - connection->unread.memory;
        connection->table->output_memory += bytes - connection->unread.memory;
        connection->unread.memory = bytes;
}

void unread_note_send(struct connection *connection, bool has_sent)
{
        struct unread *unread = &connection->unread;
        const bool was_blocked = unread->memory > 0;
        const bool is_blocked = stream_unsent(&connection->stream) > 0;

        if (has_sent || !was_blocked)
                unread->blocked_at_ms = connection->table->now;
        if (has_sent && was_blocked)
                unread->read_at_ms = connection->table->now; /* the socket was full, so the client must have read */

        /* The limits are about memory, so the whole buffer counts, and not just the unsent bytes in it. */
        set_output_memory(connection, is_blocked ? connection->stream.out.capacity : 0);
}

void unread_forget(struct connection *connection)
{
        set_output_memory(connection, 0);
}

/* --- judging --- */

bool unread_has_capacity(const struct connection *connection)
{
        const size_t unsent = stream_unsent(&connection->stream);

        if (connection->user->output_memory > BUSY_USER_BYTES)
                return unsent <= TIGHT_CAPACITY_BYTES;
        return unsent <= CAPACITY_BYTES;
}

static bool may_pause(const struct connection *connection)
{
        /* Further requests of the client are waiting, or it was refused and should be gone. */
        if (connection->backlog || connection->closing)
                return false;
        return stream_unsent(&connection->stream) <= PAUSED_BYTES;
}

bool unread_has_stalled(const struct connection *connection)
{
        if (connection->unread.memory == 0 || may_pause(connection))
                return false;
        return connection->table->now - connection->unread.blocked_at_ms >= LIMIT_STALL_MS;
}

/* --- disconnecting --- */

void unread_disconnect(struct connection *connection)
{
        struct connection_table *table = connection->table;

        if (table->now >= table->next_unread_warning) {
                table->next_unread_warning = table->now + WARNING_INTERVAL_MS;
                diag_warning("disconnecting clients of %s that do not read their answers", connection->user->name.text);
        }
        connection_close(connection);
}

/* Among the user's connections with unsent answers, finds the one whose client has not read for the longest time.
 * Several clients may never have read. The first of them in the list user->unread is then chosen, because it has been
 * blocked the longest. */
static struct connection *find_slowest_client(const struct user *user)
{
        struct connection *connection, *slowest = TAILQ_FIRST(&user->unread);

        TAILQ_FOREACH(connection, &user->unread, unread_link)
                if (connection->unread.read_at_ms < slowest->unread.read_at_ms)
                        slowest = connection;
        return slowest;
}

void unread_enforce_limits(const struct connection *connection)
{
        struct connection_table *table = connection->table;
        const struct user *user = connection->user;

        while (user->output_memory > LIMIT_USER_UNREAD_BYTES)
                unread_disconnect(find_slowest_client(user));
        while (table->output_memory > LIMIT_UNREAD_BYTES)
                unread_disconnect(find_slowest_client(share_most_unread(table)));
}

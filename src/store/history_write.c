/* history_write.c - keeps the records that "dlockctl history" needs beside the log, and trims them with the log.
 *
 * There are three SQL tables:
 *
 *   granted     which waiter got a lock through which entry; the entry that frees a lock does not say so
 *   audit       copies of the entries of operators (audit.h), and of services (service_entries.h)
 *   displaced   copies of the entries that dlock-redis has pushed out of the log (displaced.h)
 *
 * A grant is kept as long as its entry, be that in the log or in one of the copies. The "base" is the index of the
 * stored snapshot. Only entries up to the base can be trimmed from the log.
 *
 * The functions that return int run inside the transaction of the writer thread, and return an SQLite result code. */
#include "store/audit.h"
#include "store/displaced.h"
#include "store/internal.h"
#include "store/schema.h"
#include "store/service_entries.h"

/* The lock of a service travels to the writer among the grants, with an index that no entry has. */
constexpr uint64_t INDEX_OF_SERVICE_LOCK = 0;

/* --- grants are collected as bytes in store->grants, and written later --- */

void history_put_grant(struct bytes *data, const struct store_grant *grant)
{
        bytes_put_u64(data, grant->index);
        lock_name_put(data, &grant->lock);
        client_id_put(data, &grant->client);
        holder_view_put(data, grant->holder);
}

bool store_next_grant(struct bytes_reader *data, struct store_grant *ret_grant)
{
        const bool may_be_empty = false;

        if (data->left == 0)
                return false;
        ret_grant->index = bytes_get_u64(data);
        lock_name_get(data, may_be_empty, &ret_grant->lock);
        client_id_get(data, may_be_empty, &ret_grant->client);
        holder_view_get(data, &ret_grant->holder);
        return !data->bad;
}

void store_add_grant(struct store *store, const struct store_grant *grant)
{
        history_put_grant(&store->grants, grant);
}

void store_add_service_lock(struct store *store, const struct lock_name *lock)
{
        struct store_grant grant = { .index = INDEX_OF_SERVICE_LOCK, .lock = *lock };

        (void)client_id_set(&grant.client, "-", 1);
        history_put_grant(&store->grants, &grant);
}

static int write_grant(struct database *database, const struct store_grant *grant)
{
        if (grant->index == INDEX_OF_SERVICE_LOCK)
                return service_entries_note_lock(database, grant->lock.text);
        return database_run_with(database, STATEMENT_GRANTED_PUT,
                                 SQL_WITH(SQL_NUMBER(grant->index), SQL_TEXT(grant->lock.text),
                                          SQL_TEXT(grant->client.text),
                                          SQL_BLOB(grant->holder.data, grant->holder.size)));
}

int history_write_grants(struct database *database, const void *data, size_t size)
{
        struct bytes_reader reader = bytes_reader_of(data, size);
        struct store_grant grant;
        int rc = SQLITE_OK;

        while (rc == SQLITE_OK && store_next_grant(&reader, &grant))
                rc = write_grant(database, &grant);
        return rc;
}

/* Deletes the grants that are older than all entries in the tables log and displaced. A grant whose entry is in the
 * table audit stays. Grants below writer->grants_trimmed were handled by an earlier call. */
static int trim_grants(struct writer *writer)
{
        uint64_t first_displaced = 0; /* stays 0 if that table is empty */
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc == SQLITE_OK)
                rc = displaced_read_first(writer, &first_displaced);
        if (rc != SQLITE_OK)
                return rc;
        const uint64_t oldest_index = first_displaced != 0 ? first_displaced : bounds.first;
        rc = database_run_with(&writer->database, STATEMENT_GRANTED_TRIM,
                               SQL_WITH(SQL_NUMBER(writer->grants_trimmed), SQL_NUMBER(oldest_index)));
        writer->grants_trimmed = oldest_index;
        return rc;
}

/* --- all tables together --- */

/* Call it when the base has moved forward, before the log is trimmed. writer->audited still has the former base. */
int history_follow_base(struct store *store)
{
        struct writer *writer = &store->writer;
        const uint64_t former_base = writer->audited;
        size_t copies = 0;
        int rc = audit_copy_up_to_base(store, &copies);

        if (rc == SQLITE_OK)
                rc = displaced_note_last_key(writer, former_base);
        if (rc == SQLITE_OK && copies > 0)
                rc = audit_trim(writer);
        if (rc == SQLITE_OK)
                rc = trim_grants(writer);
        return rc;
}

/* Drops all copies, and starts the history anew after this index. That is needed when the node has missed entries,
 * because the history would otherwise have a gap. */
int history_begin_after(struct writer *writer, uint64_t index)
{
        int rc = database_run(&writer->database, STATEMENT_AUDIT_CLEAR);

        writer->audited = index;
        writer->grants_trimmed = 0;
        if (rc == SQLITE_OK)
                rc = displaced_clear(writer);
        if (rc == SQLITE_OK)
                rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_BEGIN, SQL_WITH(SQL_NUMBER(index)));
        return rc;
}

/* Finds the index up to which entries were copied before this start, and sets writer->audited to it. */
static int resume_copying(struct writer *writer)
{
        struct audit_span span;
        struct row_bounds log;
        int rc = row_read_bounds(&writer->database, &log);

        if (rc == SQLITE_OK)
                rc = history_read_span(&writer->database, &span);
        if (rc != SQLITE_OK)
                return rc;

        /* It is not known yet where the log has entries of operators or for Redis keys. Assume that they go up to its
         * end, so that history_follow_base searches for them. */
        writer->last_by_operator = log.last;
        writer->last_of_key = log.last;

        if (!audit_can_continue(&span, &log))
                return history_begin_after(writer, log.first - 1);
        writer->audited = span.last;
        return SQLITE_OK;
}

/* Creates the tables if they are missing, and brings them up to date. */
int history_open(struct store *store)
{
        struct writer *writer = &store->writer;
        int rc = schema_add_history(&writer->database);

        if (rc == SQLITE_OK)
                rc = displaced_open(writer);
        if (rc == SQLITE_OK)
                rc = resume_copying(writer);
        if (rc == SQLITE_OK)
                rc = history_follow_base(store);
        return rc;
}

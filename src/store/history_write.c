/* history_write.c - fills the tables that history.h describes. The SQL here runs inside the writer's transaction.
 *
 * - granted has the grants to waiters.
 * - audit has copies of the operators' entries. They are copied when the base snapshot moves past them, which is before
 *   the log can lose them.
 * - audit_span has one row, which says since when and up to which index audit is complete.
 * - displaced has entries that were trimmed from the log while it contained keys of dlock-redis. Such keys can fill the
 *   log within minutes, and must not push the history of other locks out (O3).
 * - last_key has one row, with the index of the newest entry for such a key. */

#include "store/history.h"
#include "store/internal.h"
#include "store/schema.h"

void history_put_grant(struct bytes *data, const struct store_grant *grant)
{
        bytes_put_u64(data, grant->index);
        lock_name_put(data, &grant->lock);
        client_id_put(data, &grant->client);
        holder_view_put(data, grant->holder);
}

bool store_next_grant(struct bytes_reader *data, struct store_grant *ret_grant)
{
        if (data->left == 0)
                return false;
        ret_grant->index = bytes_get_u64(data);
        lock_name_get(data, false, &ret_grant->lock);
        client_id_get(data, false, &ret_grant->client);
        holder_view_get(data, &ret_grant->holder);
        return !data->bad;
}

void store_add_grant(struct store *store, const struct store_grant *grant)
{
        history_put_grant(&store->grants, grant);
}

int history_write_grants(struct database *database, const void *data, size_t size)
{
        struct bytes_reader reader = bytes_reader_of(data, size);
        struct store_grant grant;
        int rc = SQLITE_OK;

        while (rc == SQLITE_OK && store_next_grant(&reader, &grant))
                rc = database_run_with(database, STATEMENT_GRANTED_PUT,
                                       SQL_WITH(SQL_NUMBER(grant.index), SQL_TEXT(grant.lock.text),
                                                SQL_TEXT(grant.client.text),
                                                SQL_BLOB(grant.holder.data, grant.holder.size)));
        return rc;
}

/* Copies the operators' entries that the base snapshot has passed since the last call into the table audit. */
static int copy_entries(struct store *store, size_t *ret_count)
{
        struct writer *writer = &store->writer;
        struct database *database = &writer->database;
        _cleanup_reset_ sqlite3_stmt *statement =
                database_statement(database, STATEMENT_AUDIT_CANDIDATES,
                                   SQL_WITH(SQL_NUMBER(writer->audited), SQL_NUMBER(writer->base_index)));
        int rc;

        while ((rc = database_step(database, statement)) == SQLITE_ROW) {
                char reason[ROW_REASON_BYTES];
                _cleanup_free_ struct raft_entry *entry = row_read_entry(statement, store->describe, reason);
                struct store_columns columns = { .by_operator = false };

                if (!entry || !store->describe(entry, &columns) || !columns.by_operator)
                        continue;
                rc = database_run_with(database, STATEMENT_AUDIT_COPY, SQL_WITH(SQL_NUMBER(entry->index)));
                if (rc != SQLITE_OK)
                        return rc;
                (*ret_count)++;
        }
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Trims the table audit to its limit: either the entries of evictions, or all others. The two kinds have separate
 * limits, because one eviction makes an entry for each lock of a user, and could push all other entries out. */
static int drop_oldest(struct writer *writer, bool evictions)
{
        const struct parameter *surplus = SQL_WITH(SQL_NUMBER(evictions), SQL_NUMBER(LIMIT_AUDIT_ENTRIES));
        int rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_SHORTEN, surplus);

        if (rc != SQLITE_OK || sqlite3_changes(writer->database.handle) == 0)
                return rc;
        writer->grants_trimmed = 0;
        return database_run_with(&writer->database, STATEMENT_AUDIT_TRIM, surplus);
}

static int clear_displaced(struct writer *writer)
{
        if (writer->displaced_count == 0)
                return SQLITE_OK;
        writer->displaced_count = 0;
        return database_run(&writer->database, STATEMENT_DISPLACED_CLEAR);
}

/* Deletes the oldest rows of displaced while it has more rows than the log, but no more than rows_max in one call. */
static int trim_displaced(struct writer *writer, uint64_t rows_max)
{
        struct row_bounds bounds;
        uint64_t surplus;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc != SQLITE_OK || writer->displaced_count <= bounds.last + 1 - bounds.first)
                return rc;
        surplus = MIN(writer->displaced_count - (bounds.last + 1 - bounds.first), rows_max);
        writer->displaced_count -= surplus;
        return database_run_with(&writer->database, STATEMENT_DISPLACED_TRIM, SQL_WITH(SQL_NUMBER(surplus)));
}

/* Copies the entries that are about to be trimmed into displaced, except those of keys. If the log has no entry of a
 * key, nothing has shortened the history, and displaced is emptied instead. */
int history_keep_displaced(struct writer *writer, uint64_t to, uint64_t rows_max)
{
        struct database *database = &writer->database;
        uint64_t last_key = 0;
        int rc = history_read_number(database, STATEMENT_LAST_KEY_IN_LOG, NULL, &last_key);

        if (rc != SQLITE_OK)
                return rc;
        if (last_key == 0)
                return clear_displaced(writer);
        rc = database_run_with(database, STATEMENT_DISPLACED_COPY, SQL_WITH(SQL_NUMBER(to)));
        if (rc != SQLITE_OK)
                return rc;
        writer->displaced_count += (uint64_t)sqlite3_changes(database->handle);
        return trim_displaced(writer, 2 * rows_max);
}

/* Deletes the grants whose entry is gone. An entry is gone when it is neither in the log, nor in audit or displaced. */
static int trim_grants(struct writer *writer)
{
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc == SQLITE_OK)
                rc = history_read_number(&writer->database, STATEMENT_DISPLACED_AFTER,
                                         SQL_WITH(SQL_NUMBER(0), SQL_NUMBER(0)), &bounds.first);
        if (rc != SQLITE_OK)
                return rc;
        rc = database_run_with(&writer->database, STATEMENT_GRANTED_TRIM,
                               SQL_WITH(SQL_NUMBER(writer->grants_trimmed), SQL_NUMBER(bounds.first)));
        writer->grants_trimmed = bounds.first;
        return rc;
}

int history_follow_base(struct store *store)
{
        struct writer *writer = &store->writer;
        size_t count = 0;
        int rc = SQLITE_OK;

        if (writer->last_by_operator > writer->audited)
                rc = copy_entries(store, &count);
        if (rc == SQLITE_OK)
                rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_EXTEND,
                                       SQL_WITH(SQL_NUMBER(writer->base_index)));
        if (rc == SQLITE_OK && writer->last_of_key > writer->audited)
                rc = database_run_with(&writer->database, STATEMENT_LAST_KEY_FIND,
                                       SQL_WITH(SQL_NUMBER(writer->audited), SQL_NUMBER(writer->base_index)));
        writer->audited = writer->base_index;
        if (rc == SQLITE_OK && count > 0)
                rc = drop_oldest(writer, false);
        if (rc == SQLITE_OK && count > 0)
                rc = drop_oldest(writer, true);
        return rc == SQLITE_OK ? trim_grants(writer) : rc;
}

int history_begin_after(struct writer *writer, uint64_t index)
{
        int rc = database_run(&writer->database, STATEMENT_AUDIT_CLEAR);

        writer->audited = index;
        writer->grants_trimmed = 0;
        if (rc == SQLITE_OK)
                rc = clear_displaced(writer);
        if (rc == SQLITE_OK)
                rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_BEGIN, SQL_WITH(SQL_NUMBER(index)));
        return rc;
}

/* Finds the index up to which audit is complete. An older dlockd may have run in between, and it does not fill the
 * table. If the log still has all entries since that index, the caller copies them. Otherwise audit starts again,
 * empty. */
static int find_end(struct writer *writer)
{
        struct audit_span span;
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc == SQLITE_OK)
                rc = history_read_span(&writer->database, &span);
        if (rc != SQLITE_OK)
                return rc;
        writer->audited = span.last;
        writer->last_by_operator = writer->last_of_key = bounds.last;
        if (span.exists && span.last + 1 >= bounds.first && span.last <= bounds.base)
                return SQLITE_OK;
        return history_begin_after(writer, bounds.first - 1);
}

int history_open(struct store *store)
{
        int rc = schema_add_history(&store->writer.database);

        if (rc == SQLITE_OK)
                rc = history_read_number(&store->writer.database, STATEMENT_DISPLACED_COUNT, NULL,
                                         &store->writer.displaced_count);
        if (rc == SQLITE_OK)
                rc = find_end(&store->writer);
        return rc == SQLITE_OK ? history_follow_base(store) : rc;
}

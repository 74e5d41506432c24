/* history_write.c - fills the tables that history.h describes. The SQL here runs inside the writer's transaction.
 *
 * - "granted" has the grants to waiters.
 * - "audit" has copies of the operators' entries. An entry is copied when the base snapshot moves past it. Only then
 *   can the entry be trimmed from the log.
 * - "audit_span" has one row, with a time and an index. They say which part of the history "audit" covers: it has every
 *   operator's entry that was made after that time, up to the entry with that index.
 * - "displaced" is for clusters that use dlock-redis, where each Redis key is a lock. The entries for these keys can
 *   fill the log within minutes, and must not push out the history of other locks (SAFETY.md O3). So while the log has
 *   such entries, all other entries are copied to this table when they are trimmed.
 * - "last_key" has one row, with the index of the newest entry for a Redis key. Entries after the base snapshot are not
 *   considered. */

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

/* Copies operators' entries from the log into the table audit. It looks at the entries after writer->audited, up to the
 * base snapshot. It adds the number of copies to *ret_count. */
static int copy_to_audit(struct store *store, size_t *ret_count)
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

/* Deletes the oldest rows of one kind from the table audit, until at most LIMIT_AUDIT_ENTRIES of that kind are left. If
 * the parameter evictions is true, it trims the entries of evictions, and otherwise all other entries. The two kinds
 * are counted separately, because evicting a user makes an entry for each of that user's locks. Those entries could
 * push all others out. */
static int trim_audit(struct writer *writer, bool evictions)
{
        const struct parameter *kind_and_limit = SQL_WITH(SQL_NUMBER(evictions), SQL_NUMBER(LIMIT_AUDIT_ENTRIES));
        /* First move the time in audit_span forward to the newest row that will be deleted. If there is no such row,
         * the statement changes nothing. */
        int rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_SHORTEN, kind_and_limit);

        if (rc != SQLITE_OK || sqlite3_changes(writer->database.handle) == 0)
                return rc;
        /* The deleted entries may have grants, so trim_grants must look at all grants again. */
        writer->grants_trimmed = 0;
        return database_run_with(&writer->database, STATEMENT_AUDIT_TRIM, kind_and_limit);
}

static int clear_displaced(struct writer *writer)
{
        if (writer->displaced_count == 0)
                return SQLITE_OK;
        writer->displaced_count = 0;
        return database_run(&writer->database, STATEMENT_DISPLACED_CLEAR);
}

/* Deletes the oldest rows of the table displaced, until that table has no more rows than the log. One call deletes at
 * most rows_max rows. */
static int trim_displaced(struct writer *writer, uint64_t rows_max)
{
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc != SQLITE_OK || writer->displaced_count <= bounds.last + 1 - bounds.first)
                return rc;
        const uint64_t surplus = MIN(writer->displaced_count - (bounds.last + 1 - bounds.first), rows_max);
        writer->displaced_count -= surplus;
        return database_run_with(&writer->database, STATEMENT_DISPLACED_TRIM, SQL_WITH(SQL_NUMBER(surplus)));
}

/* Call it before the log is trimmed. The log will lose the entries whose index is below the parameter "to". rows_max
 * limits the work of one call.
 *
 * If the log has an entry for a Redis key, the function copies the entries below "to" into the table displaced. The
 * entries for Redis keys are not copied. If the log has no entry for a Redis key, no keys are pushing other entries
 * out, so the function empties the table displaced instead. The table last_key tells which case applies. */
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
        /* When the log loses n entries, the surplus can grow by 2 * n: the table displaced gains up to n rows, and the
         * log is n rows shorter. */
        return trim_displaced(writer, 2 * rows_max);
}

/* Deletes the grants that are older than all entries in the tables log and displaced. A grant whose entry is in the
 * table audit stays. Grants below writer->grants_trimmed were handled by an earlier call. */
static int trim_grants(struct writer *writer)
{
        uint64_t first_displaced = 0; /* stays 0 if that table is empty */
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        /* This asks for the first row after the index 0, and skips 0 rows. */
        if (rc == SQLITE_OK)
                rc = history_read_number(&writer->database, STATEMENT_DISPLACED_AFTER,
                                         SQL_WITH(SQL_NUMBER(0), SQL_NUMBER(0)), &first_displaced);
        if (rc != SQLITE_OK)
                return rc;
        const uint64_t oldest_index = first_displaced ?: bounds.first;
        rc = database_run_with(&writer->database, STATEMENT_GRANTED_TRIM,
                               SQL_WITH(SQL_NUMBER(writer->grants_trimmed), SQL_NUMBER(oldest_index)));
        writer->grants_trimmed = oldest_index;
        return rc;
}

/* Updates the tables after the base snapshot has moved forward. It handles the entries after writer->audited, up to the
 * new base snapshot. No operator's entry has an index above last_by_operator, and no entry for a Redis key has one
 * above last_of_key. These two bounds save a search if there is no new entry of that kind. */
int history_follow_base(struct store *store)
{
        struct writer *writer = &store->writer;
        size_t count = 0;
        int rc = SQLITE_OK;

        if (writer->last_by_operator > writer->audited)
                rc = copy_to_audit(store, &count);
        if (rc == SQLITE_OK)
                rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_EXTEND,
                                       SQL_WITH(SQL_NUMBER(writer->base_index)));
        if (rc == SQLITE_OK && writer->last_of_key > writer->audited)
                rc = database_run_with(&writer->database, STATEMENT_LAST_KEY_FIND,
                                       SQL_WITH(SQL_NUMBER(writer->audited), SQL_NUMBER(writer->base_index)));
        writer->audited = writer->base_index;
        if (rc == SQLITE_OK && count > 0)
                rc = trim_audit(writer, /*evictions=*/false);
        if (rc == SQLITE_OK && count > 0)
                rc = trim_audit(writer, /*evictions=*/true);
        return rc == SQLITE_OK ? trim_grants(writer) : rc;
}

/* Empties the tables audit and displaced, and starts the history anew after this index. That is needed when the node
 * has missed entries, because the history would otherwise have a gap. */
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

/* Sets writer->audited to the index up to which the table audit is complete. That index may be far behind the base
 * snapshot, because an older dlockd may have run on this database, and older versions do not fill the table. If the log
 * still has all entries after that index, the caller copies the missing ones. Otherwise the table is emptied, and
 * starts again at the first entry of the log. */
static int resume_audit(struct writer *writer)
{
        struct audit_span span;
        struct row_bounds bounds;
        int rc = row_read_bounds(&writer->database, &bounds);

        if (rc == SQLITE_OK)
                rc = history_read_span(&writer->database, &span);
        if (rc != SQLITE_OK)
                return rc;
        writer->audited = span.last;
        /* After a start, it is not known where the log has entries of operators or for Redis keys. Assume that they go
         * up to its end, so that history_follow_base searches for them. */
        writer->last_by_operator = writer->last_of_key = bounds.last;
        /* The table audit can be continued if the entry after span.last has not been trimmed from the log. Entries are
         * copied only up to the base snapshot, so a span that ends beyond the base snapshot is not trusted. */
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
                rc = resume_audit(&store->writer);
        return rc == SQLITE_OK ? history_follow_base(store) : rc;
}

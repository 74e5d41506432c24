/* audit.c - copies and trims the entries of operators. */
#include "store/audit.h"

/* Each kind has its own LIMIT_AUDIT_ENTRIES. Evicting a user makes an entry for each of that user's locks, and those
 * could push all others out. The SQL statements take these numbers. */
enum audit_kind { AUDIT_OTHERS = 0, AUDIT_EVICTIONS = 1 };

static int copy_to_audit(struct store *store, size_t *count)
{
        struct writer *writer = &store->writer;
        struct database *database = &writer->database;
        _cleanup_reset_ sqlite3_stmt *statement =
                database_statement(database, STATEMENT_AUDIT_CANDIDATES,
                                   SQL_WITH(SQL_NUMBER(writer->audited), SQL_NUMBER(writer->base_index)));
        int rc;

        while ((rc = database_step(database, statement)) == SQLITE_ROW) {
                char reason[ROW_REASON_BYTES];
                _cleanup_free_ struct raft_entry *entry = row_read_entry(statement, store->kinds, reason);
                struct store_columns columns = { .by_operator = false };

                if (!entry || !store->kinds->describe(entry, &columns) || !columns.by_operator)
                        continue;
                rc = database_run_with(database, STATEMENT_AUDIT_COPY, SQL_WITH(SQL_NUMBER(entry->index)));
                if (rc != SQLITE_OK)
                        return rc;
                (*count)++;
        }
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int audit_copy_up_to_base(struct store *store, size_t *count)
{
        struct writer *writer = &store->writer;
        int rc = SQLITE_OK;

        /* No operator's entry lies beyond last_by_operator, which usually saves the search. */
        if (writer->last_by_operator > writer->audited)
                rc = copy_to_audit(store, count);
        writer->audited = writer->base_index;
        if (rc != SQLITE_OK)
                return rc;
        return database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_EXTEND,
                                 SQL_WITH(SQL_NUMBER(writer->base_index)));
}

static int trim_kind(struct writer *writer, enum audit_kind kind)
{
        const struct parameter *kind_and_limit = SQL_WITH(SQL_NUMBER(kind), SQL_NUMBER(LIMIT_AUDIT_ENTRIES));
        /* First move the time in audit_span forward to the newest row that will be deleted. If there is no such row,
         * the statement changes nothing. */
        const int rc = database_run_with(&writer->database, STATEMENT_AUDIT_SPAN_SHORTEN, kind_and_limit);

        if (rc != SQLITE_OK || sqlite3_changes(writer->database.handle) == 0)
                return rc;
        /* The deleted entries may have grants, so history_write.c must look at all grants again. */
        writer->grants_trimmed = 0;
        return database_run_with(&writer->database, STATEMENT_AUDIT_TRIM, kind_and_limit);
}

int audit_trim(struct writer *writer)
{
        const int rc = trim_kind(writer, AUDIT_OTHERS);

        if (rc != SQLITE_OK)
                return rc;
        return trim_kind(writer, AUDIT_EVICTIONS);
}

bool audit_can_continue(const struct audit_span *span, const struct row_bounds *log)
{
        if (!span->exists)
                return false;
        /* An older dlockd may have run on this database, and trimmed the log without making copies. */
        if (span->last + 1 < log->first)
                return false;
        /* Entries are copied only up to the base, so a span that ends beyond it is not trusted. */
        return span->last <= log->base;
}

/* displaced.c - copies and trims the entries that Redis keys push out of the log. */
#include "store/displaced.h"

int displaced_open(struct writer *writer)
{
        return history_read_number(&writer->database, STATEMENT_DISPLACED_COUNT, NULL, &writer->displaced_count);
}

int displaced_note_last_key(struct writer *writer, uint64_t former_base)
{
        /* No entry for a key lies beyond last_of_key, which usually saves the search. */
        if (writer->last_of_key <= former_base)
                return SQLITE_OK;
        return database_run_with(&writer->database, STATEMENT_LAST_KEY_FIND,
                                 SQL_WITH(SQL_NUMBER(former_base), SQL_NUMBER(writer->base_index)));
}

int displaced_read_first(struct writer *writer, uint64_t *index)
{
        const uint64_t after_index = 0, skipped_rows = 0;

        return history_read_number(&writer->database, STATEMENT_DISPLACED_AFTER,
                                   SQL_WITH(SQL_NUMBER(after_index), SQL_NUMBER(skipped_rows)), index);
}

int displaced_clear(struct writer *writer)
{
        if (writer->displaced_count == 0)
                return SQLITE_OK;
        writer->displaced_count = 0;
        return database_run(&writer->database, STATEMENT_DISPLACED_CLEAR);
}

/* Deletes the oldest copies, until they are no more than the rows of the log. One call deletes at most rows_max. */
static int trim_displaced(struct writer *writer, uint64_t rows_max)
{
        struct row_bounds log;
        const int rc = row_read_bounds(&writer->database, &log);

        if (rc != SQLITE_OK)
                return rc;
        const uint64_t log_rows = log.last + 1 - log.first;
        if (writer->displaced_count <= log_rows)
                return SQLITE_OK;

        const uint64_t surplus = MIN(writer->displaced_count - log_rows, rows_max);
        writer->displaced_count -= surplus;
        return database_run_with(&writer->database, STATEMENT_DISPLACED_TRIM, SQL_WITH(SQL_NUMBER(surplus)));
}

/* Call it before the log loses its entries below the index "to". rows_max limits the work of one call. */
int history_keep_displaced(struct writer *writer, uint64_t to, uint64_t rows_max)
{
        struct database *database = &writer->database;
        uint64_t last_key = 0;
        int rc = history_read_number(database, STATEMENT_LAST_KEY_IN_LOG, NULL, &last_key);

        if (rc != SQLITE_OK)
                return rc;
        /* The log has no entry for a key, so no keys are pushing other entries out. */
        if (last_key == 0)
                return displaced_clear(writer);
        rc = database_run_with(database, STATEMENT_DISPLACED_COPY, SQL_WITH(SQL_NUMBER(to)));
        if (rc != SQLITE_OK)
                return rc;
        writer->displaced_count += (uint64_t)sqlite3_changes(database->handle);
        /* When the log loses n entries, the surplus can grow by 2 * n: the table displaced gains up to n rows, and the
         * log is n rows shorter. */
        return trim_displaced(writer, 2 * rows_max);
}

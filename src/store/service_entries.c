#include "store/service_entries.h"

int service_entries_note_lock(struct database *database, const char *lock)
{
        return database_run_with(database, STATEMENT_SERVICE_LOCK_PUT, SQL_WITH(SQL_TEXT(lock)));
}

int service_entries_keep(struct writer *writer, uint64_t to)
{
        struct database *database = &writer->database;
        int rc = database_run_with(database, STATEMENT_SERVICE_ENTRIES_COPY, SQL_WITH(SQL_NUMBER(to)));

        if (rc != SQLITE_OK || sqlite3_changes(database->handle) == 0)
                return rc;
        rc = database_run_with(database, STATEMENT_SERVICE_ENTRIES_TRIM,
                               SQL_WITH(SQL_NUMBER(LIMIT_ENTRIES_OF_SERVICE), SQL_NUMBER(LIMIT_ENTRIES_OF_SERVICES)));
        /* The deleted entries may have grants, so history_write.c must look at all grants again. */
        if (rc == SQLITE_OK && sqlite3_changes(database->handle) > 0)
                writer->grants_trimmed = 0;
        return rc;
}

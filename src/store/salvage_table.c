/* salvage_table.c - copies any table, without knowing what its columns mean. */
#include "store/salvage_table.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "store/internal.h"

#define SQL_BYTES 128
/* Strips the details from an extended result code of SQLite. */
#define PRIMARY_CODE(rc) ((rc) & 0xff)

void table_copy_done(struct table_copy *copy)
{
        (void)sqlite3_finalize(copy->row);
        (void)sqlite3_finalize(copy->insert);
}

bool salvage_is_damage(int rc)
{
        return PRIMARY_CODE(rc) == SQLITE_CORRUPT;
}

/* "verb" begins the statement that writes to the target. */
static int prepare_copy(struct salvage *salvage, struct database *target, const char *verb, const char *table,
                        const char *condition, struct table_copy *copy)
{
        char select_sql[SQL_BYTES], insert_sql[SQL_BYTES] = "";
        sqlite3_stmt *probe = NULL;

        /* The SELECT is first prepared on the target, only to count the columns that the INSERT needs. If an older
         * dlockd wrote the source, a table may lack its last columns, and those stay NULL in the target. */
        (void)snprintf(select_sql, SQL_BYTES, "SELECT * FROM %s %s", table, condition);
        const int rc = sqlite3_prepare_v2(target->handle, select_sql, -1, &probe, NULL);
        if (rc != SQLITE_OK)
                return rc;

        text_add(insert_sql, SQL_BYTES, "%s INTO %s VALUES (?", verb, table);
        for (int i = 1; i < sqlite3_column_count(probe); i++)
                text_add(insert_sql, SQL_BYTES, ", ?");
        text_add(insert_sql, SQL_BYTES, ")");
        (void)sqlite3_finalize(probe);

        if (sqlite3_prepare_v2(salvage->source.handle, select_sql, -1, &copy->row, NULL) != SQLITE_OK)
                return SQLITE_CORRUPT;
        return sqlite3_prepare_v2(target->handle, insert_sql, -1, &copy->insert, NULL);
}

int table_copy_begin(struct salvage *salvage, struct database *target, const char *table, const char *condition,
                     struct table_copy *copy)
{
        return prepare_copy(salvage, target, "INSERT", table, condition, copy);
}

int table_copy_insert(const struct table_copy *copy)
{
        for (int i = 0; i < sqlite3_column_count(copy->row); i++)
                (void)sqlite3_bind_value(copy->insert, i + 1, sqlite3_column_value(copy->row, i));
        const int rc = sqlite3_step(copy->insert);
        (void)sqlite3_reset(copy->insert);
        if (PRIMARY_CODE(rc) == SQLITE_CONSTRAINT || rc == SQLITE_MISMATCH)
                return SQLITE_CORRUPT;
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

int salvage_copy_table(struct salvage *salvage, struct database *target, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        /* A write that a damaged index has misled appends a second row for its lock. The later row is the right one. */
        int rc = prepare_copy(salvage, target, "REPLACE", table, "", &copy);

        while (rc == SQLITE_OK && (rc = sqlite3_step(copy.row)) == SQLITE_ROW)
                rc = table_copy_insert(&copy);
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

bool salvage_has_sound_pages(struct salvage *salvage, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy check = { 0 }; /* it only reads, and so has no "insert" */
        char sql[SQL_BYTES];

        (void)snprintf(sql, sizeof(sql), "PRAGMA integrity_check(%s)", table);
        return sqlite3_prepare_v2(salvage->source.handle, sql, -1, &check.row, NULL) == SQLITE_OK &&
               sqlite3_step(check.row) == SQLITE_ROW && strcmp(column_text(check.row, 0) ?: "", "ok") == 0;
}

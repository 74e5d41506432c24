/* salvage_table.h - copies rows from a damaged database, salvage->source, into a new one, the "target".
 *
 * The functions return result codes of SQLite. SQLITE_CORRUPT means that the source is damaged. */
#pragma once

#include "store/salvage.h"

/* The two statements that copy a table. "row" reads from the source, and "insert" writes to the target. */
struct table_copy {
        sqlite3_stmt *row, *insert;
};

/* Returns true for SQLITE_CORRUPT and its extended codes. */
bool salvage_is_damage(int rc);

/* Prepares both statements. "condition" is SQL that is appended to the SELECT. *copy must be zeroed before, and needs
 * table_copy_done also after a failure. */
int table_copy_begin(struct salvage *salvage, struct database *target, const char *table, const char *condition,
                     struct table_copy *copy);
/* Inserts the current row of copy->row into the target. A row that violates the target's schema counts as damage. */
int table_copy_insert(const struct table_copy *copy);
void table_copy_done(struct table_copy *copy);

/* Copies a whole table. Of two rows with the same key, the later one counts. If it meets other damage, the rows that it
 * has copied so far stay in the target. */
int salvage_copy_table(struct salvage *salvage, struct database *target, const char *table);
/* Lets SQLite check the pages of a table and of its index, because a damaged page can hide rows from a SELECT without
 * any error. Also returns false if the table does not exist. */
bool salvage_has_sound_pages(struct salvage *salvage, const char *table);

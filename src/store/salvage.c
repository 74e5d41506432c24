/* salvage.c - copies a damaged database table by table. salvage.h says why.
 *
 * How much damage is tolerated depends on the table:
 * - The meta row, with the term and the vote, must be sound.
 * - The log must be sound from the base snapshot to its end, unless salvage->rescues is set. That flag accepts the loss
 *   of the newest entries, for a recovery of the cluster from this file.
 * - The tables of the base snapshot may lose rows if the base snapshot has a sum, because the sum reveals the loss.
 * - The tables of the history may be lost completely.
 *
 * In this file, SQLITE_CORRUPT means that the source is damaged. */
#include "store/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "raft/base_sum.h"
#include "store/internal.h"
#include "store/schema.h"

#define SQL_BYTES 128
/* Strips the details from an extended result code of SQLite. */
#define PRIMARY_CODE(rc) ((rc)&0xff)

/* The two statements that copy a table. "row" reads from the source, and "insert" writes to the target. */
struct table_copy {
        sqlite3_stmt *row, *insert;
};

static void table_copy_done(struct table_copy *copy)
{
        (void)sqlite3_finalize(copy->row);
        (void)sqlite3_finalize(copy->insert);
}

static bool is_damage(int rc)
{
        return PRIMARY_CODE(rc) == SQLITE_CORRUPT;
}

/* --- rows --- */

/* Prepares both statements of a table_copy. The parameter "condition" is SQL that is appended to the SELECT.
 *
 * The SELECT is first prepared on the target, only to count the columns that the INSERT needs. If an older dlockd wrote
 * the source, a table may lack its last columns, and those stay NULL in the target. */
static int begin_table(struct salvage *salvage, struct database *target, const char *table, const char *condition,
                       struct table_copy *copy)
{
        char select_sql[SQL_BYTES], insert_sql[SQL_BYTES] = "";
        sqlite3_stmt *probe = NULL;

        (void)snprintf(select_sql, SQL_BYTES, "SELECT * FROM %s %s", table, condition);
        const int rc = sqlite3_prepare_v2(target->handle, select_sql, -1, &probe, NULL);
        if (rc != SQLITE_OK)
                return rc;

        text_add(insert_sql, SQL_BYTES, "INSERT INTO %s VALUES (?", table);
        for (int i = 1; i < sqlite3_column_count(probe); i++)
                text_add(insert_sql, SQL_BYTES, ", ?");
        text_add(insert_sql, SQL_BYTES, ")");
        (void)sqlite3_finalize(probe);

        if (sqlite3_prepare_v2(salvage->source.handle, select_sql, -1, &copy->row, NULL) != SQLITE_OK)
                return SQLITE_CORRUPT;
        return sqlite3_prepare_v2(target->handle, insert_sql, -1, &copy->insert, NULL);
}

/* Inserts the current row of copy->row into the target. A row that violates the target's schema counts as damage. */
static int insert_row(const struct table_copy *copy)
{
        for (int i = 0; i < sqlite3_column_count(copy->row); i++)
                (void)sqlite3_bind_value(copy->insert, i + 1, sqlite3_column_value(copy->row, i));
        const int rc = sqlite3_step(copy->insert);
        (void)sqlite3_reset(copy->insert);
        if (PRIMARY_CODE(rc) == SQLITE_CONSTRAINT || rc == SQLITE_MISMATCH)
                return SQLITE_CORRUPT;
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Copies a whole table. If it meets damage, the rows that it has copied so far stay in the target. */
static int copy_table(struct salvage *salvage, struct database *target, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = begin_table(salvage, target, table, "", &copy);

        while (rc == SQLITE_OK && (rc = sqlite3_step(copy.row)) == SQLITE_ROW)
                rc = insert_row(&copy);
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Lets SQLite check the pages of a table, because a damaged page can hide rows from a SELECT without any error. Also
 * returns false if the table does not exist. */
static bool has_sound_pages(struct salvage *salvage, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy check = { 0 }; /* it only reads, and so has no "insert" */
        char sql[SQL_BYTES];

        (void)snprintf(sql, sizeof(sql), "PRAGMA quick_check(%s)", table);
        return sqlite3_prepare_v2(salvage->source.handle, sql, -1, &check.row, NULL) == SQLITE_OK &&
               sqlite3_step(check.row) == SQLITE_ROW && strcmp(column_text(check.row, 0) ?: "", "ok") == 0;
}

/* --- the log --- */

/* Each row of the log has a checksum, and the column next_term (U2). That is the term of the following row, or 0 in the
 * last row, so it reveals an outdated row or a lost end. Rows from an older dlockd have neither column. A struct
 * log_chain describes one row: its index, term and next_term, and whether it has a checksum.
 *
 * A log must have no gaps, so only its "tail" is kept: the sound rows after the last damage. If the base snapshot is at
 * index 100, the tail 90 to 120 is enough, and so is 101 to 120. The tail 105 to 120 is not. */
struct log_tail {
        struct log_chain oldest, newest; /* both are all zeros while the tail is empty */
        bool is_oldest_in_doubt; /* the row before the oldest has another next_term, so either may be outdated */
};

/* Steps to the next row of the log, verifies it, and describes it in *ret_row. Returns SQLITE_DONE at the end. */
static int read_log_row(struct salvage *salvage, sqlite3_stmt *statement, struct log_chain *ret_row)
{
        char reason[ROW_REASON_BYTES];
        const int rc = sqlite3_step(statement);

        if (rc != SQLITE_ROW)
                return rc;

        _cleanup_free_ struct raft_entry *entry = row_read_entry(statement, salvage->describe, reason);

        /* Zeros mean that there is no previous row to compare with, so only the checksum is verified. */
        *ret_row = (struct log_chain){ 0 };
        return entry && verify_next_row(ret_row, statement, entry, reason) ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Copies the tail, from the last row backwards. Returns SQLITE_DONE if that was the whole log, and SQLITE_CORRUPT if it
 * has stopped at damage. */
static int copy_tail(struct salvage *salvage, struct database *target, struct log_tail *tail)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = begin_table(salvage, target, "log", "ORDER BY idx DESC", &copy);
        struct log_chain row = { 0 };

        while (rc == SQLITE_OK && (rc = read_log_row(salvage, copy.row, &row)) == SQLITE_OK) {
                const bool is_last_row = tail->oldest.index == 0;

                /* Stop if rows are missing after this one. */
                if (is_last_row ? row.next_term != 0 : row.index + 1 != tail->oldest.index)
                        return SQLITE_CORRUPT;
                if (row.has_checksum && tail->oldest.has_checksum && row.next_term != tail->oldest.term) {
                        tail->is_oldest_in_doubt = true;
                        return SQLITE_CORRUPT;
                }
                rc = insert_row(&copy);
                if (rc == SQLITE_OK)
                        *tail = (struct log_tail){ .oldest = row, .newest = is_last_row ? row : tail->newest };
        }
        return rc;
}

/* Copies the tail, and judges it. Returns SQLITE_CORRUPT unless it is certain to have all entries after the base
 * snapshot, whose index is "base". */
static int copy_log_backwards(struct salvage *salvage, struct database *target, uint64_t base)
{
        struct log_tail tail = { 0 };
        const int rc = copy_tail(salvage, target, &tail);
        const uint64_t first_trusted = tail.oldest.index + (tail.is_oldest_in_doubt ? 1 : 0);

        if (rc != SQLITE_DONE && !is_damage(rc))
                return rc;
        salvage->log_last = MAX(tail.newest.index, base);
        /* An empty tail is fine only if the log really is empty. */
        if (tail.oldest.index == 0)
                return rc == SQLITE_DONE && has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
        /* No entry may be missing after the base snapshot, and the log must not end before it. */
        if (first_trusted > base + 1 || tail.newest.index < base)
                return SQLITE_CORRUPT;
        /* If the newest row has a checksum, its next_term of 0 has proved that the log ends there. A row from an older
         * dlockd has no such proof, so SQLite must check that no damaged page hides later rows. */
        return tail.newest.has_checksum || has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Copies the entries after the base snapshot, forwards, up to the first damage. It is used with salvage->rescues, when
 * copy_log_backwards has failed. */
static int copy_log_after_base(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = database_run(target, STATEMENT_LOG_CLEAR);
        struct log_chain current = { 0 };

        salvage->is_end_lost = true;
        if (rc == SQLITE_OK)
                rc = begin_table(salvage, target, "log", "WHERE idx > ?1 ORDER BY idx", &copy);
        if (rc == SQLITE_OK)
                rc = sqlite3_bind_int64(copy.row, 1, (sqlite3_int64)base);
        for (uint64_t index = base + 1; rc == SQLITE_OK; index++) {
                rc = read_log_row(salvage, copy.row, &current);
                if (rc == SQLITE_OK)
                        rc = current.index == index ? insert_row(&copy) : SQLITE_CORRUPT;
        }
        return rc == SQLITE_DONE || is_damage(rc) ? SQLITE_OK : rc;
}

/* --- the other tables --- */

/* Copies one table of the base snapshot. If the base snapshot has a sum, rows may be lost here: the sum reveals that,
 * and the leader then repairs this node (U1). Without a sum, nobody would notice the loss, so any damage is fatal. */
static int copy_state(struct salvage *salvage, struct database *target, const char *table, const struct raft_base *base)
{
        int rc = copy_table(salvage, target, table);

        if (base_has_sum(base))
                return is_damage(rc) ? SQLITE_OK : rc;
        return rc == SQLITE_OK && !has_sound_pages(salvage, table) ? SQLITE_CORRUPT : rc;
}

/* Copies the tables of the history, and stops at the first damaged one.
 *
 * The table audit_span says that the table audit is complete, so it is copied last. If the copy stops early, audit_span
 * stays empty. The store then empties the table audit when it opens the new file.
 *
 * The table displaced is not copied. It has entries that were trimmed from the log, and continues the log into the
 * past. The copy may lack the oldest part of the log, so there could be a gap between the two tables. */
static int copy_history(struct salvage *salvage, struct database *target)
{
        static const char *const tables[] = { "granted", "audit", "audit_span" };
        int rc = SQLITE_OK;

        for (size_t i = 0; rc == SQLITE_OK && i < ARRAY_SIZE(tables) && has_sound_pages(salvage, tables[i]); i++)
                rc = copy_table(salvage, target, tables[i]);
        return is_damage(rc) ? SQLITE_OK : rc;
}

static int copy_rows(struct salvage *salvage, struct database *target, const struct raft_base *base)
{
        int rc = copy_table(salvage, target, "meta");

        if (rc == SQLITE_OK) {
                rc = copy_log_backwards(salvage, target, base->index);
                if (is_damage(rc) && salvage->rescues)
                        rc = copy_log_after_base(salvage, target, base->index);
        }
        for (size_t i = 0; rc == SQLITE_OK && i < STATE_TABLE_COUNT; i++)
                rc = copy_state(salvage, target, state_tables[i].name, base);
        return rc == SQLITE_OK ? copy_history(salvage, target) : rc;
}

/* --- the file --- */

/* Creates all tables and columns in the target, and gives it the schema version of the source. */
static int begin_target(struct salvage *salvage, struct database *target, const char *path)
{
        _cleanup_(table_copy_done) struct table_copy version = { 0 }; /* it only reads, and so has no "insert" */
        int rc = database_open_copy(target, path);

        if (sqlite3_prepare_v2(salvage->source.handle, "PRAGMA user_version", -1, &version.row, NULL) != SQLITE_OK ||
            sqlite3_step(version.row) != SQLITE_ROW)
                return SQLITE_CORRUPT;
        if (rc == SQLITE_OK)
                rc = sqlite3_exec(target->handle, "PRAGMA page_size = " TEXT_OF(DATABASE_PAGE_BYTES), NULL, NULL, NULL);
        if (rc == SQLITE_OK)
                rc = schema_upgrade(target, 0);
        if (rc == SQLITE_OK)
                rc = database_run(target, STATEMENT_BEGIN_WRITE);
        if (rc == SQLITE_OK)
                rc = schema_add_history(target);
        if (rc == SQLITE_OK)
                rc = schema_add_checksums(target);
        return rc == SQLITE_OK ? schema_set_version(target, sqlite3_column_int(version.row, 0)) : rc;
}

static int fill_target(struct salvage *salvage, struct database *target, const char *path)
{
        _cleanup_(bytes_done) struct bytes configuration = { 0 };
        struct row_meta meta;
        int rc = database_run(&salvage->source, STATEMENT_BEGIN_READ);

        if (rc == SQLITE_OK)
                rc = row_read_meta(&salvage->source, &meta, &configuration);
        if (rc == SQLITE_OK)
                rc = begin_target(salvage, target, path);
        if (rc == SQLITE_OK)
                rc = copy_rows(salvage, target, &meta.base);
        if (rc == SQLITE_OK)
                rc = database_run(target, STATEMENT_COMMIT);
        database_rollback(&salvage->source);
        return rc;
}

int salvage_copy(struct salvage *salvage, const char *path, char error[ERROR_BYTES])
{
        /* Create the file here, because SQLite would make it readable for other users. */
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600), rc;
        struct database target = { 0 };

        if (fd < 0)
                return store_refuse(error, -errno, "cannot create %.300s: %s", path, strerrordesc_np(errno));
        (void)close(fd);
        rc = fill_target(salvage, &target, path);
        database_close(&target);
        if (rc == SQLITE_OK)
                return 0;
        if (is_damage(rc))
                return store_refuse(error, -EBADMSG, "%.300s is damaged in its map, its vote or its newest entries",
                                    salvage->source_path);
        return store_refuse(error, rc == SQLITE_FULL ? -ENOSPC : -EIO,
                            "%.300s is damaged, and its sound parts cannot be copied: %s", salvage->source_path,
                            sqlite3_errstr(rc));
}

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
        char sql[SQL_BYTES];
        sqlite3_stmt *probe = NULL;

        (void)snprintf(sql, sizeof(sql), "SELECT * FROM %s %s", table, condition);
        const int rc = sqlite3_prepare_v2(target->handle, sql, -1, &probe, NULL);
        const int columns = sqlite3_column_count(probe);
        (void)sqlite3_finalize(probe);
        if (rc == SQLITE_OK && sqlite3_prepare_v2(salvage->source.handle, sql, -1, &copy->row, NULL) != SQLITE_OK)
                return SQLITE_CORRUPT;
        (void)snprintf(sql, sizeof(sql), "INSERT INTO %s VALUES (?", table);
        for (int i = 1; i < columns; i++)
                text_add(sql, sizeof(sql), ", ?");
        text_add(sql, sizeof(sql), ")");
        return rc == SQLITE_OK ? sqlite3_prepare_v2(target->handle, sql, -1, &copy->insert, NULL) : rc;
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
        sqlite3_stmt *check = NULL;
        char sql[SQL_BYTES];

        (void)snprintf(sql, sizeof(sql), "PRAGMA quick_check(%s)", table);
        const bool is_sound = sqlite3_prepare_v2(salvage->source.handle, sql, -1, &check, NULL) == SQLITE_OK &&
                              sqlite3_step(check) == SQLITE_ROW && column_text(check, 0) &&
                              strcmp(column_text(check, 0), "ok") == 0;
        (void)sqlite3_finalize(check);
        return is_sound;
}

/* --- the log --- */

/* Reads the next row of the log, and checks it without comparing it with its neighbours. *ret_chain gets the row's
 * index and its column next_term (verify.h). *ret_term gets the term of the row's own entry. Returns SQLITE_DONE if no
 * row is left. */
static int read_log_row(struct salvage *salvage, sqlite3_stmt *row, struct log_chain *ret_chain, uint64_t *ret_term)
{
        _cleanup_free_ struct raft_entry *entry = NULL;
        char reason[ROW_REASON_BYTES];
        int rc = sqlite3_step(row);

        if (rc != SQLITE_ROW)
                return rc;
        *ret_chain = (struct log_chain){ 0 };
        entry = row_read_entry(row, salvage->describe, reason);
        if (!entry || !verify_next_row(ret_chain, row, entry, reason))
                return SQLITE_CORRUPT;
        *ret_term = entry->term;
        return SQLITE_OK;
}

/* Copies the log from its last entry backwards, and stops at the first damage, because a log must have no gaps. Returns
 * SQLITE_CORRUPT if that damage is after the base snapshot, or if it is not certain where the log ends.
 *
 * "oldest" and "newest" are the ends of what has been copied so far. At the start, "oldest" is an imaginary row past
 * the end of the log, with the term 0. So the loop also checks that the newest row has the next_term 0, as the last row
 * of a log must. "base" is the index of the base snapshot. */
static int copy_log_backwards(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = begin_table(salvage, target, "log", "ORDER BY idx DESC", &copy);
        struct log_chain current = { 0 }, oldest = { .has_checksum = true }, newest = { 0 };
        uint64_t term = 0, oldest_term = 0;

        while (rc == SQLITE_OK && (rc = read_log_row(salvage, copy.row, &current, &term)) == SQLITE_OK) {
                bool breaks_chain = current.has_checksum && oldest.has_checksum && current.next_term != oldest_term;
                bool is_newest = oldest.index == 0;

                if (!is_newest && current.index != oldest.index - 1)
                        break;
                /* Each row stores the term of the next one (U2). If that does not fit, either row may be wrong, or the
                 * end of the log is lost. That is fatal if the later row comes after the base snapshot. */
                if (breaks_chain && current.index >= base)
                        return SQLITE_CORRUPT;
                if (breaks_chain)
                        break;
                rc = insert_row(&copy);
                if (rc != SQLITE_OK)
                        break;
                if (is_newest)
                        newest = current;
                oldest = current;
                oldest_term = term;
        }
        if (rc != SQLITE_OK && rc != SQLITE_DONE && !is_damage(rc))
                return rc;
        salvage->log_last = MAX(newest.index, base);
        /* No row was copied. That is fine only if the log really is empty. */
        if (oldest.index == 0)
                return rc == SQLITE_DONE && has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
        /* The copied rows must join the base snapshot: no entry may be missing after it, and the log must not end
         * before it. */
        if (oldest.index > base + 1 || newest.index < base)
                return SQLITE_CORRUPT;
        /* If the newest row has a checksum, its next_term of 0 has proved that the log ends there. A row from an older
         * dlockd has no such proof, so SQLite must check that no damaged page hides later rows. */
        return newest.has_checksum || has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
}

/* Copies the entries after the base snapshot, forwards, up to the first damage. It is used with salvage->rescues, when
 * copy_log_backwards has failed. */
static int copy_log_after_base(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = database_run(target, STATEMENT_LOG_CLEAR);
        struct log_chain current = { 0 };
        uint64_t term;

        salvage->is_end_lost = true;
        if (rc == SQLITE_OK)
                rc = begin_table(salvage, target, "log", "WHERE idx > ?1 ORDER BY idx", &copy);
        if (rc == SQLITE_OK)
                rc = sqlite3_bind_int64(copy.row, 1, (sqlite3_int64)base);
        for (uint64_t index = base + 1; rc == SQLITE_OK; index++) {
                rc = read_log_row(salvage, copy.row, &current, &term);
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

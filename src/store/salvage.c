#include "store/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "raft/base_sum.h"
#include "store/schema.h"
#include "store/verify.h"

#define SQL_BYTES 128

/* Copies the rows of one table. Its functions return SQLITE_CORRUPT for damage of the source. */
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
        return (rc & 0xff) == SQLITE_CORRUPT;
}

/* --- rows --- */

/* The log of an older dlockd lacks the last columns, which then stay NULL. */
static int begin_table(struct salvage *salvage, struct database *target, const char *table, const char *condition,
                       struct table_copy *copy)
{
        char sql[SQL_BYTES];
        int rc, columns;

        (void)snprintf(sql, sizeof(sql), "SELECT * FROM %s %s", table, condition);
        rc = sqlite3_prepare_v2(target->handle, sql, -1, &copy->row, NULL);
        columns = sqlite3_column_count(copy->row);
        (void)sqlite3_finalize(TAKE_POINTER(copy->row));
        if (rc == SQLITE_OK && sqlite3_prepare_v2(salvage->source.handle, sql, -1, &copy->row, NULL) != SQLITE_OK)
                return SQLITE_CORRUPT;
        (void)snprintf(sql, sizeof(sql), "INSERT INTO %s VALUES (?", table);
        for (int i = 1; i < columns; i++)
                text_add(sql, sizeof(sql), ", ?");
        text_add(sql, sizeof(sql), ")");
        return rc == SQLITE_OK ? sqlite3_prepare_v2(target->handle, sql, -1, &copy->insert, NULL) : rc;
}

static int insert_row(const struct table_copy *copy)
{
        int rc;

        for (int i = 0; i < sqlite3_column_count(copy->row); i++)
                (void)sqlite3_bind_value(copy->insert, i + 1, sqlite3_column_value(copy->row, i));
        rc = sqlite3_step(copy->insert);
        (void)sqlite3_reset(copy->insert);
        if ((rc & 0xff) == SQLITE_CONSTRAINT || rc == SQLITE_MISMATCH)
                return SQLITE_CORRUPT;
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* The rows before the damage stay in the target. */
static int copy_table(struct salvage *salvage, struct database *target, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = begin_table(salvage, target, table, "", &copy);

        while (rc == SQLITE_OK && (rc = sqlite3_step(copy.row)) == SQLITE_ROW)
                rc = insert_row(&copy);
        return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* A damaged page can hide rows without an error. False also for a table that does not exist. */
static bool has_sound_pages(struct salvage *salvage, const char *table)
{
        _cleanup_(table_copy_done) struct table_copy check = { 0 };
        char sql[SQL_BYTES];

        (void)snprintf(sql, sizeof(sql), "PRAGMA quick_check(%s)", table);
        return sqlite3_prepare_v2(salvage->source.handle, sql, -1, &check.row, NULL) == SQLITE_OK &&
               sqlite3_step(check.row) == SQLITE_ROW && column_text(check.row, 0) &&
               strcmp(column_text(check.row, 0), "ok") == 0;
}

/* --- the log --- */

/* Steps to the next row, and checks it alone. *ret_term is that of its entry. */
static int read_log_row(struct salvage *salvage, sqlite3_stmt *row, struct log_chain *ret_link, uint64_t *ret_term)
{
        _cleanup_free_ struct raft_entry *entry = NULL;
        char reason[ROW_REASON_BYTES];
        int rc = sqlite3_step(row);

        if (rc != SQLITE_ROW)
                return rc;
        *ret_link = (struct log_chain){ 0 };
        entry = row_read_entry(row, salvage->describe, reason);
        if (!entry || !verify_next_row(ret_link, row, entry, reason))
                return SQLITE_CORRUPT;
        *ret_term = entry->term;
        return SQLITE_OK;
}

/* A log has no gaps. So this goes back from its end, and stops at the first damage.
 * SQLITE_CORRUPT: that damage is after the base snapshot, or hides where the log ends. */
static int copy_log_backwards(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = begin_table(salvage, target, "log", "ORDER BY idx DESC", &copy);
        struct log_chain link = { 0 }, first = { .has_checksum = true }, last = { 0 };
        uint64_t term = 0, first_term = 0;

        while (rc == SQLITE_OK && (rc = read_log_row(salvage, copy.row, &link, &term)) == SQLITE_OK) {
                bool disowns_next = link.has_checksum && first.has_checksum && link.next_term != first_term;

                if (first.index != 0 && link.index != first.index - 1)
                        break;
                /* U2: either row may be the wrong one, and the next one may be needed. */
                if (disowns_next && link.index >= base)
                        return SQLITE_CORRUPT;
                if (disowns_next)
                        break;
                rc = insert_row(&copy);
                if (rc != SQLITE_OK)
                        break;
                if (first.index == 0)
                        last = link;
                first = link;
                first_term = term;
        }
        if (rc != SQLITE_OK && rc != SQLITE_DONE && !is_damage(rc))
                return rc;
        salvage->log_last = MAX(last.index, base);
        if (first.index == 0)
                return rc == SQLITE_DONE && has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
        if (first.index > base + 1 || last.index < base)
                return SQLITE_CORRUPT;
        return last.has_checksum || has_sound_pages(salvage, "log") ? SQLITE_OK : SQLITE_CORRUPT;
}

/* A recovery uses the entries between the base snapshot and the damage. */
static int copy_log_after_base(struct salvage *salvage, struct database *target, uint64_t base)
{
        _cleanup_(table_copy_done) struct table_copy copy = { 0 };
        int rc = database_run(target, STATEMENT_LOG_CLEAR);
        struct log_chain link = { 0 };
        uint64_t term;

        salvage->is_end_lost = true;
        if (rc == SQLITE_OK)
                rc = begin_table(salvage, target, "log", "WHERE idx > ?1 ORDER BY idx", &copy);
        if (rc == SQLITE_OK)
                rc = sqlite3_bind_int64(copy.row, 1, (sqlite3_int64)base);
        for (uint64_t index = base + 1; rc == SQLITE_OK; index++) {
                rc = read_log_row(salvage, copy.row, &link, &term);
                if (rc == SQLITE_OK)
                        rc = link.index == index ? insert_row(&copy) : SQLITE_CORRUPT;
        }
        return rc == SQLITE_DONE || is_damage(rc) ? SQLITE_OK : rc;
}

/* --- the other tables --- */

/* The sum reveals lost rows, and the leader then repairs the map (U1). Without a sum, nobody would miss them. */
static int copy_state(struct salvage *salvage, struct database *target, const char *table, const struct raft_base *base)
{
        int rc = copy_table(salvage, target, table);

        if (base_has_sum(base))
                return is_damage(rc) ? SQLITE_OK : rc;
        return rc == SQLITE_OK && !has_sound_pages(salvage, table) ? SQLITE_CORRUPT : rc;
}

/* If audit_span is lost, the next write empties the table of the operators' entries. The table displaced is not copied,
 * because a gap would lie between it and the log. */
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

/* The same version of the schema as the source has, with all tables and columns. */
static int begin_target(struct salvage *salvage, struct database *target, const char *path)
{
        _cleanup_(table_copy_done) struct table_copy version = { 0 };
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
        struct bytes configuration = { 0 };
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
        bytes_done(&configuration);
        return rc;
}

int salvage_copy(struct salvage *salvage, const char *path, char error[512])
{
        /* SQLite would let others read the file. */
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600), rc;
        struct database target = { 0 };

        if (fd < 0) {
                rc = -errno;
                (void)snprintf(error, 512, "cannot create %.300s: %s", path, strerrordesc_np(-rc));
                return rc;
        }
        (void)close(fd);
        rc = fill_target(salvage, &target, path);
        database_close(&target);
        if (rc == SQLITE_OK)
                return 0;
        if (is_damage(rc)) {
                (void)snprintf(error, 512, "%.300s is damaged in its map, its vote or its newest entries",
                               salvage->source_path);
                return -EBADMSG;
        }
        (void)snprintf(error, 512, "%.300s is damaged, and its sound parts cannot be copied: %s", salvage->source_path,
                       sqlite3_errstr(rc));
        return rc == SQLITE_FULL ? -ENOSPC : -EIO;
}

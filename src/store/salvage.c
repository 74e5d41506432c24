/* salvage.c - copies a damaged database table by table. salvage.h says why.
 *
 * How much damage is tolerated depends on the table:
 * - The meta row, with the term and the vote, must be sound.
 * - The log must be sound from the base snapshot to its end, unless salvage->rescues is set. That flag accepts the loss
 *   of the newest entries, for a recovery of the cluster from this file.
 * - The tables of the base snapshot may lose rows if the base snapshot has a sum, because the sum reveals the loss.
 * - The tables of the history may be lost completely.
 *
 * The "base snapshot" is the state of all locks at one index of the log. Its "sum" adds up the hashes of its rows.
 * In this file, SQLITE_CORRUPT means that the source is damaged. */
#include "store/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "raft/base_sum.h"
#include "store/internal.h"
#include "store/salvage_log.h"
#include "store/salvage_table.h"
#include "store/schema.h"

/* --- the tables --- */

/* Copies one table of the base snapshot. If the base snapshot has a sum, rows may be lost here: the sum reveals that,
 * and the leader then repairs this node (SAFETY.md U1). Without a sum, nobody would notice the loss, so any damage is
 * fatal. */
static int copy_state(struct salvage *salvage, struct database *target, const char *table, const struct raft_base *base)
{
        int rc = salvage_copy_table(salvage, target, table);

        if (base_has_sum(base))
                return salvage_is_damage(rc) ? SQLITE_OK : rc;
        if (rc != SQLITE_OK)
                return rc;
        return salvage_has_sound_pages(salvage, table) ? SQLITE_OK : SQLITE_CORRUPT;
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

        for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
                if (!salvage_has_sound_pages(salvage, tables[i]))
                        break;
                const int rc = salvage_copy_table(salvage, target, tables[i]);
                if (salvage_is_damage(rc))
                        break;
                if (rc != SQLITE_OK)
                        return rc;
        }
        return SQLITE_OK;
}

static int copy_rows(struct salvage *salvage, struct database *target, const struct raft_base *base)
{
        int rc = salvage_copy_table(salvage, target, "meta");

        if (rc == SQLITE_OK)
                rc = salvage_copy_log(salvage, target, base->index);
        for (size_t i = 0; rc == SQLITE_OK && i < STATE_TABLE_COUNT; i++)
                rc = copy_state(salvage, target, state_tables[i].name, base);
        return rc == SQLITE_OK ? copy_history(salvage, target) : rc;
}

/* --- the file --- */

/* Creates all tables and columns, and leaves a transaction open. */
static int create_schema(struct database *target, int version)
{
        int rc = sqlite3_exec(target->handle, "PRAGMA page_size = " TEXT_OF(DATABASE_PAGE_BYTES), NULL, NULL, NULL);

        if (rc == SQLITE_OK)
                rc = schema_upgrade(target, 0);
        if (rc == SQLITE_OK)
                rc = database_run(target, STATEMENT_BEGIN_WRITE);
        if (rc == SQLITE_OK)
                rc = schema_add_history(target);
        if (rc == SQLITE_OK)
                rc = schema_add_checksums(target);
        if (rc == SQLITE_OK)
                rc = schema_set_version(target, version);
        return rc;
}

static bool read_schema_version(struct database *source, int *ret_version)
{
        sqlite3_stmt *statement;

        if (sqlite3_prepare_v2(source->handle, "PRAGMA user_version", -1, &statement, NULL) != SQLITE_OK)
                return false;
        const bool has_row = sqlite3_step(statement) == SQLITE_ROW;
        if (has_row)
                *ret_version = sqlite3_column_int(statement, 0);
        (void)sqlite3_finalize(statement);
        return has_row;
}

/* Opens the target, and gives it the schema version of the source. Damage is reported before any other failure. */
static int begin_target(struct salvage *salvage, struct database *target, const char *path)
{
        const int rc = database_open_copy(target, path);
        int version = 0;

        if (!read_schema_version(&salvage->source, &version))
                return SQLITE_CORRUPT;
        if (rc != SQLITE_OK)
                return rc;
        return create_schema(target, version);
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
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
        struct database target = { 0 };

        if (fd < 0)
                return store_refuse(error, -errno, "cannot create %.300s: %s", path, strerrordesc_np(errno));
        (void)close(fd);
        const int rc = fill_target(salvage, &target, path);
        database_close(&target);
        if (rc == SQLITE_OK)
                return 0;
        if (salvage_is_damage(rc))
                return store_refuse(error, -EBADMSG, "%.300s is damaged in its map, its vote or its newest entries",
                                    salvage->source_path);
        return store_refuse(error, rc == SQLITE_FULL ? -ENOSPC : -EIO,
                            "%.300s is damaged, and its sound parts cannot be copied: %s", salvage->source_path,
                            sqlite3_errstr(rc));
}

/* What is left of a damaged database (U7, U8), and files that change under an open store (P13). */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "store/backup.h"
#include "unit/store_kit.h"

#define BASE 500
#define LAST 600
#define PAGE_BYTES 4096

FIXTURE(make_directory, remove_directory)

/* One lock in the base snapshot, and entries before and after it. *ret_loaded is what a start gets. */
static void make_history(struct loaded *ret_loaded)
{
        struct raft_record record = record_of(RAFT_TABLE_LOCK, "held", "c1", 7, "body");
        struct raft_base base = base_of(BASE, 1);
        struct store *store = open_and_load(ret_loaded);

        append(store, 1, 1, LAST, &(struct store_batch){ .base = &base, .records = &record, .record_count = 1 });
        store_close(flush_and_reopen(store, ret_loaded));
}

/* Leaves the directory as it was. */
static int load_salvaged(struct loaded *ret_loaded)
{
        struct store *store;
        int r = store_salvage_open(directory, NODE, &kit_kinds, false, &store, error);

        if (r < 0)
                return r;
        ck_assert_msg(load(store, ret_loaded) == 0, "%s", error);
        return store_restore_close(store, false, error);
}

TEST(a_lost_page_costs_history_or_is_refused)
{
        static const uint8_t zeros[PAGE_BYTES];
        struct loaded sound = {}, loaded = {};
        unsigned shortened = 0, refused = 0;
        uint8_t page[PAGE_BYTES];
        char path[128];
        FILE *file;

        make_history(&sound);
        file = fopen(path_of("dlock.db", path), "re");
        for (off_t at = 0; pread(fileno(file), page, PAGE_BYTES, at) == PAGE_BYTES; at += PAGE_BYTES) {
                write_file("dlock.db", zeros, PAGE_BYTES, at);
                if (load_salvaged(&loaded) == 0) {
                        ck_assert_str_eq(loaded.text, sound.text);
                        ck_assert_uint_eq(loaded.content.log_last, LAST);
                        shortened += loaded.content.log_first > 1;
                } else {
                        refused++;
                }
                write_file("dlock.db", page, PAGE_BYTES, at);
        }
        (void)fclose(file);
        ck_assert_uint_ge(shortened, 5);
        ck_assert_uint_ge(refused, 5);
}

/* log_first 0: refused. */
static const struct {
        const char *sql;
        uint64_t log_first;
} edits[] = {
        { "UPDATE log SET wall_ms = 1 WHERE idx = 20", 21 },
        { "UPDATE log SET next_term = 0 WHERE idx = 20", 21 },
        { "DELETE FROM log WHERE idx = 20", 21 },
        { "UPDATE log SET kind = 'x' WHERE idx = 500", BASE + 1 },
        { "UPDATE log SET next_term = 2 WHERE idx = 500", 0 },
        { "DELETE FROM log WHERE idx = 501", 0 },
        { "DELETE FROM log WHERE idx > 500", 0 },
        { "UPDATE log SET wall_ms = 1 WHERE idx = 600", 0 },
};

TEST_LOOP(only_rows_that_the_base_snapshot_covers_may_be_dropped, 0, ARRAY_SIZE(edits))
{
        struct loaded loaded = {};

        make_history(&loaded);
        run_sql(edits[_i].sql);
        ck_assert_int_eq(load_salvaged(&loaded), edits[_i].log_first ? 0 : -EBADMSG);
        if (edits[_i].log_first)
                ck_assert_uint_eq(loaded.content.log_first, edits[_i].log_first);
}

static void append_and_crash(const char *argument _unused_)
{
        struct loaded loaded = {};
        struct store *store = open_and_load(&loaded);

        append(store, 1, LAST + 1, LAST + 1, NULL);
        ck_assert_int_eq(store_flush(store), 0);
        run_sql("DELETE FROM log WHERE idx = 20");
}

/* The disk fails at each call in turn. The last entry is only in the WAL of the damaged database. */
TEST(a_salvage_on_a_disk_that_fails_loses_no_entry)
{
        struct loaded loaded = {};
        bool has_failed = true;
        struct store *store;

        for (int calls = 0; has_failed; calls += 1 + calls / 16) {
                empty_directory();
                make_history(&loaded);
                crash_after(append_and_crash, NULL);
                ck_assert_int_eq(store_salvage_open(directory, NODE, &kit_kinds, false, &store, error), 0);
                break_disk(calls, false);
                (void)store_restore_close(store, true, error);
                has_failed = mend_disk();
                ck_assert_int_eq(load_salvaged(&loaded), 0);
                ck_assert_uint_eq(loaded.content.log_last, LAST + 1);
        }
        store_close(open_and_load(&loaded));
        ck_assert_uint_eq(loaded.content.log_first, 21);
}

/* A person who puts this file back may leave the WAL of the new database beside it. */
TEST(the_damaged_file_that_a_recovery_keeps_is_refused_beside_a_wal)
{
        char kept[128], database[128];
        struct loaded loaded = {};
        struct store *store;

        make_history(&loaded);
        ck_assert_int_eq(store_salvage_open(directory, NODE, &kit_kinds, true, &store, error), 0);
        ck_assert_int_eq(store_keep_copy(store, "kept", error), 0);
        ck_assert_int_eq(store_restore_close(store, true, error), 0);
        crash_after(append_and_crash, NULL);
        ck_assert_int_eq(rename(path_of("kept", kept), path_of("dlock.db", database)), 0);
        ck_assert_int_eq(store_open(directory, NODE, &kit_kinds, &store, error), -EBADMSG);
        ck_assert_msg(strstr(error, "is a copy that was put back"), "%s", error);
}

TEST(a_backup_leaves_damaged_history_out)
{
        struct loaded loaded = {};
        struct seen seen = {};
        struct store *store;

        make_history(&loaded);
        store = open_and_load(&loaded);
        run_sql("UPDATE log SET kind = 'x' WHERE idx = 20");
        take_backup(store, &seen);
        store_close(store);
        bytes_done(&seen.stream);
        ck_assert_uint_eq(seen.log_last, LAST);
        ck_assert_int_eq(ask("backup.db", "SELECT min(idx) FROM log"), 21);
}

TEST_LOOP(a_store_fails_when_its_file_is_replaced_or_overwritten, 0, 2)
{
        char database[128], old[128];
        struct loaded loaded = {};
        struct bytes before = {};
        struct seen seen = {};
        struct store *store;
        FILE *file;

        make_database(0);
        file = fopen(path_of("dlock.db", database), "re");
        before.size = fread(bytes_reserve(&before, 1 << 20), 1, 1 << 20, file);
        (void)fclose(file);
        write_file("old", before.data, before.size, 0);
        make_history(&loaded);
        store = open_and_load(&loaded);
        store_check_files(store);
        ck_assert_int_eq(store_flush(store), 0);
        if (_i == 0)
                ck_assert_int_eq(rename(path_of("old", old), database), 0);
        /* The clock of a file system is coarse, so an early write may leave the ctime as it is. */
        for (int attempts = 0; attempts < 1000 && store_flush(store) == 0; attempts++) {
                if (_i == 1)
                        write_file("dlock.db", before.data, before.size, 0);
                store_check_files(store);
        }
        store_process(store, keep, &seen);
        ck_assert_ptr_nonnull(strstr(seen.text, _i == 0 ? "was replaced" : "was overwritten"));
        store_close(store);
        bytes_done(&before);
}

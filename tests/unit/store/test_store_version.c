/* When a database gets version 2, and what dlock 1.0.0 says about it then. That program knows version 1: its look at a
 * file is compiled here, beside today's. */
#include "store/store.h"

#undef STORE_SCHEMA_VERSION
#define STORE_SCHEMA_VERSION 1
#define inspect_database inspect_database_as_1_0_0
#define inspect_backup inspect_backup_as_1_0_0
#include "store/inspect.c"

#include <check.h>

#include "unit/store_kit.h"

#define MEMBERS_2 "\2\4\0members and keys"

static long long version_of(const char *name)
{
        return ask(name, "PRAGMA user_version");
}

/* A toy body begins with the size of its first name, where that of a configuration has its format. The name is its
 * level. The configuration needs a database of this version. */
static void append_configuration(struct store *store, uint64_t index, unsigned version)
{
        struct raft_entry *entry = entry_new(index, 1, RAFT_ENTRY_CONFIGURATION, version > 1 ? "xx" : "x", "", 0);

        if (version > 1) {
                entry->body[1] = version == 2 ? LEVEL_1_1 : LEVEL_1_2;
                entry->body[2] = 0;
        }
        (void)store_write(
                store, &(struct store_batch){ .entries = (const struct raft_entry *const *)&entry, .entry_count = 1 });
        free(entry);
}

static struct raft_base base_of_format_2(uint64_t index)
{
        struct raft_base base = base_of(index, 1);

        base.configuration = (const uint8_t *)MEMBERS_2;
        base.configuration_size = sizeof(MEMBERS_2) - 1;
        return base;
}

FIXTURE(make_directory, remove_directory)

TEST(first_entry_of_format_2_raises_the_version_for_good)
{
        struct raft_base base = base_of(2, 1);
        struct store *store = open_store();

        append_configuration(store, 1, 1);
        append(store, 1, 2, 10, &(struct store_batch){ .base = &base });
        store_close(store);
        ck_assert_int_eq(version_of("dlock.db"), 1);
        store = open_store();
        append(store, 1, 11, 11, NULL);
        ck_assert_int_eq(store_flush(store), 0);
        ck_assert_int_eq(version_of("dlock.db"), 1);
        append_configuration(store, 12, 2);
        ck_assert_int_eq(store_flush(store), 0);
        ck_assert_int_eq(version_of("dlock.db"), 2);
        (void)store_write(store, &(struct store_batch){ .truncate_from = 12 });
        append_configuration(store, 12, 1);
        store_close(store);
        store_close(open_store());
        ck_assert_int_eq(version_of("dlock.db"), 2);
        store = open_store();
        append_configuration(store, 13, 3);
        store_close(store);
        ck_assert_int_eq(version_of("dlock.db"), 3);
}

TEST(base_of_format_2_raises_the_version)
{
        struct raft_base base = base_of_format_2(0);
        struct store *store = open_store();

        (void)store_write(store, &(struct store_batch){ .base = &base });
        store_close(store);
        ck_assert_int_eq(version_of("dlock.db"), 2);
}

TEST(snapshot_of_format_2_raises_the_version)
{
        struct raft_base base = base_of_format_2(50);
        struct store *store = open_store();

        (void)store_stage_begin(store);
        ck_assert_int_eq(store_flush(store), 0);
        ck_assert_int_eq(version_of("dlock.db"), 1);
        (void)store_stage_install(store, &base);
        store_close(store);
        ck_assert_int_eq(version_of("dlock.db"), 2);
}

TEST(version_and_configuration_are_written_together_or_not_at_all)
{
        unsigned failures = 0;
        struct store *store;
        bool failed;

        make_database(1);
        for (int calls = 0;; calls++) {
                store = open_store();
                break_disk(calls, false);
                append_configuration(store, 2, 2);
                (void)store_flush(store);
                failed = mend_disk();
                store_close(store);
                store_close(open_store());
                ck_assert_int_eq(version_of("dlock.db"), ask("dlock.db", "SELECT max(idx) FROM log"));
                if (!failed)
                        break;
                failures++;
                if (version_of("dlock.db") == 2) {
                        empty_directory();
                        make_database(1);
                }
        }
        ck_assert_uint_gt(failures, 2);
        ck_assert_int_eq(version_of("dlock.db"), 2);
}

/* A database with a configuration of this format, and its backup. */
static void make_both(unsigned format)
{
        struct store *store = open_store();
        struct seen seen = {};

        append_configuration(store, 1, format);
        take_backup(store, &seen);
        store_close(store);
        bytes_done(&seen.stream);
}

TEST(backup_has_the_version_of_its_database_and_is_restored)
{
        char from[128], to[128];

        for (unsigned format = 1; format <= 3; format++) {
                struct store *store = NULL;

                make_both(format);
                ck_assert_int_eq(version_of("backup.db"), format);
                ck_assert_int_eq(rename(path_of("dlock.db", from), path_of("old.db", to)), 0);
                ck_assert_msg(open_restored("backup.db", &store) == 0, "%s", error);
                ck_assert_msg(store_restore_close(store, true, error) == 0, "%s", error);
                ck_assert_int_eq(version_of("dlock.db"), format);
                ck_assert_int_eq(unlink(path_of("dlock.db", from)), 0);
        }
}

static void assert_too_new_for_1_0_0(int r, struct bytes *before)
{
        struct bytes after = picture();

        ck_assert_msg(r == -ENOTSUP && strstr(error, "schema version 2") &&
                              strstr(error, "install the newer dlockd again"),
                      "%d: %s", r, error);
        ck_assert_uint_eq(before->size, after.size);
        ck_assert_mem_eq(before->data, after.data, before->size);
        bytes_done(before);
        bytes_done(&after);
}

static void append_format_2_and_leave_it_open(const char *argument _unused_)
{
        struct store *store = open_store();

        append_configuration(store, 2, 2);
        if (store_flush(store) < 0)
                _exit(1);
}

TEST(dlock_1_0_0_says_that_a_newer_program_is_needed_and_changes_nothing)
{
        struct bytes before;
        char path[128];
        int version = 0;

        make_both(1);
        ck_assert_int_eq(inspect_database_as_1_0_0(path_of("dlock.db", path), NODE, &version, error), 0);
        ck_assert_int_eq(inspect_backup_as_1_0_0(path_of("backup.db", path), path, true, error), 1);
        /* Only the WAL has the new version. */
        crash_after(append_format_2_and_leave_it_open, NULL);
        before = picture();
        assert_too_new_for_1_0_0(inspect_database_as_1_0_0(path_of("dlock.db", path), NODE, &version, error), &before);
        ck_assert_int_eq(unlink(path), 0);
        ck_assert_int_eq(unlink(path_of("dlock.db-wal", path)), 0);
        make_both(2);
        before = picture();
        assert_too_new_for_1_0_0(inspect_backup_as_1_0_0(path_of("backup.db", path), path, true, error), &before);
}

/* store: transactions that the caller writes in its own thread. */
#include <sqlite3.h>
#include <stdio.h>

#include "unit/store_kit.h"

static ssize_t (*real_pwrite)(int fd, const void *data, size_t size, off_t offset);
static _Thread_local size_t bytes_of_thread;
static uint64_t last;

static ssize_t count_pwrite(int fd, const void *data, size_t size, off_t offset)
{
        bytes_of_thread += size;
        return real_pwrite(fd, data, size, offset);
}

/* Returns the former function. */
static sqlite3_syscall_ptr exchange(const char *name, sqlite3_syscall_ptr function)
{
        sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
        sqlite3_syscall_ptr former = vfs->xGetSystemCall(vfs, name);

        ck_assert_msg(former, "SQLite has no %s", name);
        ck_assert_int_eq(vfs->xSetSystemCall(vfs, name, function), SQLITE_OK);
        return former;
}

static const char *pwrite_name(void)
{
        sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);

        return vfs->xGetSystemCall(vfs, "pwrite64") ? "pwrite64" : "pwrite";
}

static void write_here(struct store *store, uint64_t entries)
{
        static struct seen seen;
        uint64_t token;

        ck_assert(store_claim(store));
        token = append(store, 1, last + 1, last + entries, NULL);
        last += entries;
        store_work(store);
        store_take_results(store, keep, &seen);
        ck_assert_uint_eq(seen.token, token);
}

static struct store *open_and_write(void)
{
        struct store *store = open_store();

        last = 0;
        write_here(store, 1);
        return store;
}

FIXTURE(make_directory, remove_directory)

TEST(readers_see_each_commit)
{
        struct store *store = open_and_write();

        for (uint64_t entries = 1; entries <= 4096; entries *= 8) {
                write_here(store, entries);
                ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM log"), (long long)last);
        }
        ck_assert_int_eq(ask("dlock.db", "SELECT integrity_check = 'ok' FROM pragma_integrity_check"), 1);
        store_close(store);
}

static void write_records_here(struct store *store, const struct raft_record *records, size_t count)
{
        const struct raft_base base = base_of(1, 1);

        ck_assert(store_claim(store));
        (void)store_write(store, &(struct store_batch){ .base = &base, .records = records, .record_count = count });
        store_work(store);
}

TEST(rows_in_any_order_write_each_page_about_once)
{
        enum { ROWS = 10000, STRIDE = 3571 }; /* more than the cache holds; the stride reaches each number */
        static struct raft_record records[ROWS];
        static char keys[ROWS][201];
        struct store *store = open_and_write();

        for (unsigned i = 0; i < ROWS; i++) {
                (void)snprintf(keys[i], sizeof(keys[i]), "%0200u", i * STRIDE % ROWS);
                records[i] = record_of(RAFT_TABLE_LOCK, keys[i], "ann", 1, "body");
        }
        real_pwrite = (__typeof__(real_pwrite))exchange(pwrite_name(), (sqlite3_syscall_ptr)count_pwrite);
        bytes_of_thread = 0;
        write_records_here(store, records, ROWS);
        const size_t written = bytes_of_thread;
        const size_t in_use =
                (size_t)ask("dlock.db", "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size");

        ck_assert_uint_gt(written, sizeof(keys));
        ck_assert_uint_lt(written, in_use + in_use / 10);
        store_close(store);
        (void)exchange(pwrite_name(), (sqlite3_syscall_ptr)real_pwrite);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM lock"), ROWS);
}

TEST(last_record_of_a_key_counts)
{
        const struct raft_record records[] = {
                { .table = RAFT_TABLE_LOCK, .key = "again" },
                record_of(RAFT_TABLE_LOCK, "gone", "ann", 1, "body"),
                record_of(RAFT_TABLE_CLIENT, "again", "uid:1", 1, "body"),
                record_of(RAFT_TABLE_LOCK, "again", "ann", 1, "body"),
                { .table = RAFT_TABLE_LOCK, .key = "gone" },
        };
        struct store *store = open_and_write();

        write_records_here(store, records, sizeof(records) / sizeof(records[0]));
        ck_assert_int_eq(ask("dlock.db", "SELECT group_concat(name) = 'again' FROM lock"), 1);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM client"), 1);
        store_close(store);
}

/* First the write fails, then the sync. */
TEST_LOOP(a_failed_write_of_the_caller_is_reported_and_loses_nothing_earlier, 0, 2)
{
        struct store *store = open_and_write();
        struct loaded loaded = {};
        static struct seen seen;

        ck_assert(store_claim(store));
        (void)append(store, 1, 2, 2, NULL);
        break_disk(_i, true);
        store_work(store);
        ck_assert(mend_disk());
        store_take_results(store, keep, &seen);
        ck_assert_uint_eq(seen.token, 0);
        ck_assert_uint_gt(seen.failed, 0);
        ck_assert(!store_claim(store));
        store_close(store);
        store = open_and_load(&loaded);
        ck_assert_uint_ge(loaded.content.log_last, 1);
        store_close(store);
}

TEST(the_caller_does_one_write_and_the_writer_thread_the_rest)
{
        struct store *store = open_and_write();

        real_pwrite = (__typeof__(real_pwrite))exchange(pwrite_name(), (sqlite3_syscall_ptr)count_pwrite);
        ck_assert(store_claim(store));
        (void)append(store, 1, 2, 2, NULL);
        (void)append(store, 1, 3, 3000, NULL);
        store_work(store);
        ck_assert_uint_gt(bytes_of_thread, 0);
        ck_assert_uint_lt(bytes_of_thread, 32 * 1024);
        ck_assert_int_eq(store_flush(store), 0);
        store_close(store);
        (void)exchange(pwrite_name(), (sqlite3_syscall_ptr)real_pwrite);
}

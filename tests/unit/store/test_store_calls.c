/* store: transactions that the caller writes in its own thread. */
#include <sqlite3.h>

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

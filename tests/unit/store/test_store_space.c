/* store: the reserve for a full disk (P12), and when a disk is nearly full. The test says how much space is free. */
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "store/internal.h"
#include "unit/store_kit.h"

#define MIB (INT64_C(1024) * 1024)

static _Atomic unsigned total_mib, free_mib;

int fstatvfs(int fd, struct statvfs *buf) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
        (void)fd;
        *buf = (struct statvfs){ .f_frsize = MIB, .f_blocks = total_mib, .f_bavail = free_mib };
        return 0;
}

static bool has_reserve(void)
{
        struct stat status;

        ck_assert_int_eq(stat(path_of("dlock.db-wal", (char[128]){ 0 }), &status), 0);
        return status.st_blocks * INT64_C(512) >= 16 * MIB;
}

/* Returns the length of the WAL in MiB when the first checkpoint begins. */
static int64_t write_until_checkpoint(struct store *store)
{
        for (uint64_t last = 0; store->checkpoint_state == CHECKPOINT_NONE; last += 2000) {
                ck_assert(size_of("dlock.db-wal") < 16 * MIB && store_claim(store));
                append(store, 1, last + 1, last + 2000, NULL);
                store_work(store);
        }
        return size_of("dlock.db-wal") / MIB;
}

FIXTURE(make_directory, remove_directory)

TEST(on_a_full_disk_the_checkpoint_waits_for_the_end_of_the_reserve)
{
        struct store *store;

        total_mib = free_mib = 64;
        store = open_store();
        ck_assert(has_reserve() && size_of("dlock.db-wal") == 0);
        free_mib = 0;
        ck_assert_int_eq(write_until_checkpoint(store), 15);
        store_close(store);
}

TEST_LOOP(the_reserve_never_fills_a_disk_and_is_made_when_there_is_space_again, 0, 2)
{
        struct store *store;

        total_mib = 64;
        free_mib = 20;
        store = open_store();
        ck_assert(!has_reserve());
        free_mib = _i ? 40 : 1;
        ck_assert_int_eq(write_until_checkpoint(store), 4);
        ck_assert_int_eq(has_reserve(), _i);
        store_close(store);
}

TEST(a_disk_is_nearly_full_below_a_tenth_and_2_gib_and_until_it_has_a_quarter_more)
{
        static const struct {
                unsigned total_mib, free_mib;
                bool begins, lasts;
        } cases[] = {
                { 1000, 99, true, true },      { 1000, 100, false, true },      { 1000, 125, false, false },
                { 1000000, 2047, true, true }, { 1000000, 2560, false, false }, { 0, 0, false, false },
        };
        struct store *store = open_store();

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                total_mib = cases[i].total_mib;
                free_mib = cases[i].free_mib;
                ck_assert_int_eq(store_is_nearly_full(store, false), cases[i].begins);
                ck_assert_int_eq(store_is_nearly_full(store, true), cases[i].lasts);
        }
        store_close(store);
}

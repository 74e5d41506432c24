/* The two layouts of the table "lock" (S7), and a damaged index of the newer one (U10). */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "store/backup.h"
#include "unit/store_kit.h"

#define PAGE_BYTES 4096
#define BATCH_ROWS 1000
#define NAME_DIGITS 32
/* As large as the image of a lock with a short holder. */
#define BODY "the image of a lock has its name, owner, token, times and user, and the host and process of its holder"

enum layout { BY_NAME, APPENDED, LAYOUT_COUNT };

static uint64_t base_index;

FIXTURE(make_directory, remove_directory)

/* BY_NAME is the layout that versions up to 1.9.0 create. */
static struct store *open_new(enum layout layout)
{
        empty_directory();
        base_index = 0;
        store_close(open_store());
        if (layout == BY_NAME)
                run_sql("DROP TABLE lock; DROP TABLE stage_lock;"
                        "CREATE TABLE lock (name TEXT PRIMARY KEY, client TEXT NOT NULL, token INTEGER NOT NULL,"
                        " body BLOB NOT NULL) STRICT, WITHOUT ROWID;"
                        "CREATE TABLE stage_lock (name TEXT PRIMARY KEY, client TEXT NOT NULL, token INTEGER NOT NULL,"
                        " body BLOB NOT NULL) STRICT, WITHOUT ROWID;");
        return open_store();
}

/* The names of successive numbers are in no order. */
static const char *name_of(unsigned number, char name[NAME_DIGITS + 1])
{
        (void)snprintf(name, NAME_DIGITS + 1, "%08x%024u", (unsigned)hash_number(0, number), number);
        return name;
}

/* Writes one base snapshot, in which "count" locks get this token. The token 0 deletes them. */
static void write_locks(struct store *store, unsigned first, unsigned count, uint64_t token)
{
        static struct raft_record records[BATCH_ROWS];
        static char names[BATCH_ROWS][NAME_DIGITS + 1];
        const struct raft_base base = base_of(++base_index, 1);

        for (unsigned i = 0; i < count; i++) {
                records[i] = record_of(RAFT_TABLE_LOCK, name_of(first + i, names[i]), "ann", token, BODY);
                if (token == 0)
                        records[i] = (struct raft_record){ .table = RAFT_TABLE_LOCK, .key = names[i] };
        }
        append(store, 1, base_index, base_index,
               &(struct store_batch){ .base = &base, .records = records, .record_count = count });
        ck_assert_int_eq(store_flush(store), 0);
}

/* Returns how many pages one base snapshot writes. A store that was just opened has an empty WAL. */
static long count_pages(struct store **store, unsigned first, unsigned count, uint64_t token)
{
        store_close(*store);
        run_sql("PRAGMA wal_checkpoint(TRUNCATE)");
        *store = open_store();
        const off_t before = size_of("dlock.db-wal");

        write_locks(*store, first, count, token);
        return (long)((size_of("dlock.db-wal") - before) / PAGE_BYTES);
}

TEST(new_locks_in_a_large_table_write_less_than_half_of_the_pages)
{
        enum { HELD = 20 * BATCH_ROWS };
        long pages[LAYOUT_COUNT];

        for (enum layout layout = 0; layout < LAYOUT_COUNT; layout++) {
                struct store *store = open_new(layout);

                for (unsigned first = 0; first < HELD; first += BATCH_ROWS)
                        write_locks(store, first, BATCH_ROWS, 1);
                pages[layout] = count_pages(&store, HELD, BATCH_ROWS, 1);
                store_close(store);
        }
        ck_assert_int_lt(2 * pages[APPENDED], pages[BY_NAME]);
}

static const unsigned small_tables[] = { 1, 16, 256, 1000 };

/* Busy clients acquire the same locks again and again. */
TEST_LOOP(new_holders_in_a_small_table_write_no_more_pages, 0, ARRAY_SIZE(small_tables))
{
        long pages[LAYOUT_COUNT];

        for (enum layout layout = 0; layout < LAYOUT_COUNT; layout++) {
                struct store *store = open_new(layout);

                write_locks(store, 0, small_tables[_i], 2);
                pages[layout] = count_pages(&store, 0, small_tables[_i], 3);
                store_close(store);
                ck_assert_int_eq(ask("dlock.db", "SELECT sum(token) FROM lock"), 3LL * small_tables[_i]);
        }
        ck_assert_int_le(pages[APPENDED], pages[BY_NAME]);
}

TEST(locks_that_come_and_go_leave_no_pages_behind)
{
        enum { ROWS = 200, WARM_ROUNDS = 5, ROUNDS = 30 };
        struct store *store = open_new(APPENDED);
        long long warm_pages = 0;

        /* Each round deletes the locks of the round before, apart from one that stays. */
        for (unsigned round = 1; round <= ROUNDS; round++) {
                write_locks(store, round * ROWS, ROWS, 1);
                write_locks(store, (round - 1) * ROWS + 1, ROWS - 1, 0);
                if (round == WARM_ROUNDS)
                        warm_pages = ask("dlock.db", "PRAGMA page_count");
        }
        store_close(store);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM lock"), ROWS + ROUNDS - 1);
        /* The log and the locks that stay need a few pages more. One page for each of these locks would be too many. */
        ck_assert_int_lt(ask("dlock.db", "PRAGMA page_count"), warm_pages + (ROUNDS - WARM_ROUNDS) / 2);
}

/* --- a damaged index --- */

#define FEW_ROWS 3

/* Returns the offset of the index in the file. With so few rows, it has one page. */
static off_t make_few_locks(uint8_t ret_page[PAGE_BYTES])
{
        struct store *store = open_new(APPENDED);
        char path[128];

        write_locks(store, 0, FEW_ROWS, 1);
        store_close(store);
        run_sql("PRAGMA wal_checkpoint(TRUNCATE)");
        const off_t at = PAGE_BYTES * (ask("dlock.db",
                                           "SELECT rootpage - 1 FROM sqlite_schema"
                                           " WHERE type = 'index' AND tbl_name = 'lock'"));
        _cleanup_close_ int fd = open(path_of("dlock.db", path), O_RDONLY | O_CLOEXEC);

        ck_assert_int_eq(pread(fd, ret_page, PAGE_BYTES, at), PAGE_BYTES);
        return at;
}

/* An entry of the index is a name and then the number of its row. Both changes leave a page that looks sound. */
static void flip_bit_in_index(bool in_row_number)
{
        uint8_t page[PAGE_BYTES];
        char name[NAME_DIGITS + 1];
        const off_t at = make_few_locks(page);

        /* SQLite stores the number 1 without a byte, so this changes the entry of the last row. */
        for (unsigned number = 0; number < FEW_ROWS; number++) {
                uint8_t *found = memmem(page, PAGE_BYTES, name_of(number, name), NAME_DIGITS);

                ck_assert_ptr_nonnull(found);
                if (found + NAME_DIGITS < page + PAGE_BYTES && found[NAME_DIGITS] == FEW_ROWS)
                        found[in_row_number ? NAME_DIGITS : NAME_DIGITS - 1] ^= 1;
        }
        write_file("dlock.db", page, PAGE_BYTES, at);
}

/* The disk has lost a write, so the index still has a lock that the table no longer has. */
static void set_index_back(void)
{
        uint8_t page[PAGE_BYTES];
        const off_t at = make_few_locks(page);
        struct store *store = open_store();

        write_locks(store, 0, 1, 0);
        write_locks(store, FEW_ROWS, 1, 1);
        store_close(store);
        run_sql("PRAGMA wal_checkpoint(TRUNCATE)");
        write_file("dlock.db", page, PAGE_BYTES, at);
}

enum { WRONG_NAME, WRONG_ROW_NUMBER, OLD_PAGE, DAMAGE_COUNT };

TEST_LOOP(a_start_refuses_an_index_that_disagrees_with_the_table, 0, DAMAGE_COUNT)
{
        if (_i == OLD_PAGE)
                set_index_back();
        else
                flip_bit_in_index(_i == WRONG_ROW_NUMBER);
        ck_assert_int_eq(ask("dlock.db", "SELECT quick_check = 'ok' FROM pragma_quick_check"), 1);
        assert_refused(NODE, -EBADMSG, "is damaged");
}

/* These base snapshots have no sum. So nothing would show it if the table were wrong, and not the index. */
TEST(a_salvage_without_a_sum_refuses_such_an_index)
{
        struct store *store;

        set_index_back();
        ck_assert_int_eq(store_salvage_open(directory, NODE, &kit_kinds, false, &store, error), -EBADMSG);
}

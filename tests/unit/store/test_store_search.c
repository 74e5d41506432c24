/* The store: a search of the log for a lock or a time finds its entries, and skips the others (ADD-ONS.md O30, O31). */
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "store/history.h"
#include "unit/store_kit.h"

#define SERVICES 40U

static struct seen seen;

static void append_named(struct store *store, uint64_t term, uint64_t index, const char *names)
{
        const uint8_t kind = names ? (uint8_t)LOCK_CHANGE_PREEMPT : (uint8_t)RAFT_ENTRY_NOOP;
        struct raft_entry *entry = entry_new(index, term, kind, names, "c", 1);
        const struct raft_entry *one = entry;

        (void)store_write(store, &(struct store_batch){ .entries = &one, .entry_count = 1 });
        free(entry);
}

static void append_others(struct store *store, uint64_t first, uint64_t last)
{
        for (; first <= last; first += 4000)
                (void)append(store, 1, first, MIN(first + 3999, last), NULL);
        ck_assert_int_eq(store_flush(store), 0);
}

/* Reads one page into "seen". */
static void search(struct store *store, const char *lock, uint64_t after, size_t limit)
{
        store_read_history(store, 1, lock, after, limit);
        wait_for(store, &seen, &seen.histories, seen.histories + 1);
}

FIXTURE(make_directory, remove_directory)

/* --- what a search costs --- */

static atomic_uint rows_visited;

/* SQLite calls this after ten of its instructions, which is about what it takes to visit a row. */
static int count_row(void *context _unused_)
{
        rows_visited++;
        return 0;
}

static int count_rows_of_reader(sqlite3 *handle, char **message _unused_, const void *routines _unused_)
{
        if (sqlite3_db_readonly(handle, "main") == 1)
                sqlite3_progress_handler(handle, 10, count_row, NULL);
        return SQLITE_OK;
}

static unsigned search_services(struct store *store)
{
        char lock[16];

        rows_visited = 0;
        for (unsigned i = 0; i < SERVICES; i++) {
                (void)snprintf(lock, sizeof(lock), "app%u", i);
                search(store, lock, 0, LIMIT_PAGE_ROWS);
                ck_assert(seen.count == 0 && !seen.more);
        }
        return rows_visited;
}

TEST(all_searches_together_read_each_row_once)
{
        const unsigned growth = 10240;
        struct store *store = open_store();

        ck_assert_int_eq(sqlite3_auto_extension((void (*)(void))count_rows_of_reader), SQLITE_OK);
        for (uint64_t last = 0; last < UINT64_C(4) * growth; last += growth) {
                append_others(store, last + 1, last + growth);
                const unsigned first = search_services(store), repeated = search_services(store);

                ck_assert_uint_gt(first, growth / 10);
                ck_assert_uint_lt(first, growth);
                ck_assert_uint_lt(repeated, UINT64_C(20) * SERVICES);
        }
        sqlite3_reset_auto_extension();
        store_close(store);
}

TEST(a_repeated_exact_search_skips_the_other_entries_and_finds_a_grant_among_them)
{
        struct store *store = open_store();
        struct store_grant grant = { .index = 10000 };
        unsigned visited[2];

        ck_assert_int_eq(sqlite3_auto_extension((void (*)(void))count_rows_of_reader), SQLITE_OK);
        append_named(store, 1, 1, "app");
        append_others(store, 2, 20000);
        ck_assert(lock_name_set(&grant.lock, "app", 3) && client_id_set(&grant.client, "next", 4));
        store_add_grant(store, &grant);
        for (size_t i = 0; i < ARRAY_SIZE(visited); i++) {
                rows_visited = 0;
                store_read_exact_history(store, 1, "app", /* after= */ 0, /* applied= */ UINT32_MAX,
                                         /* since_wall_ms= */ 0, LIMIT_PAGE_ROWS);
                wait_for(store, &seen, &seen.histories, seen.histories + 1);
                ck_assert(seen.count == 2 && seen.indices[0] == 1 && seen.indices[1] == 10000 && !seen.more);
                visited[i] = rows_visited;
        }
        ck_assert_uint_lt(visited[1], visited[0] / 10);
        sqlite3_reset_auto_extension();
        store_close(store);
}

/* The entries of append_others are older. */
#define NEW_WALL_MS UINT64_C(1800000000000)

static void append_new(struct store *store, uint64_t term, uint64_t index)
{
        struct raft_entry *entry = entry_new(index, term, LOCK_CHANGE_PREEMPT, "new", "c", 1);
        const struct raft_entry *one = entry;

        entry->wall_ms = NEW_WALL_MS;
        (void)store_write(store, &(struct store_batch){ .entries = &one, .entry_count = 1 });
        free(entry);
}

/* Reads one page into "seen", and returns the rows that this has visited. */
static unsigned search_since(struct store *store, uint64_t since_wall_ms)
{
        rows_visited = 0;
        store_read_exact_history(store, 1, /* lock= */ NULL, /* after= */ 0, /* applied= */ UINT32_MAX, since_wall_ms,
                                 LIMIT_PAGE_ROWS);
        wait_for(store, &seen, &seen.histories, seen.histories + 1);
        ck_assert(!seen.more);
        return rows_visited;
}

TEST(a_repeated_search_for_a_time_skips_the_old_entries_on_both_sides_of_a_new_one)
{
        struct store *store = open_store();

        ck_assert_int_eq(sqlite3_auto_extension((void (*)(void))count_rows_of_reader), SQLITE_OK);
        append_others(store, 1, 9999);
        append_new(store, 1, 10000);
        append_others(store, 10001, 20000);
        const unsigned first = search_since(store, NEW_WALL_MS), repeated = search_since(store, NEW_WALL_MS);

        ck_assert_uint_eq(seen.count, 1);
        ck_assert_uint_eq(seen.indices[0], 10000);
        ck_assert_uint_lt(repeated, first / 10);
        (void)search_since(store, NEW_WALL_MS + 1);
        ck_assert_uint_eq(seen.count, 0);
        sqlite3_reset_auto_extension();
        store_close(store);
}

/* --- what a search finds --- */

TEST(a_search_for_a_time_finds_a_new_entry_that_has_replaced_an_old_one)
{
        struct store *store = open_store();

        append_others(store, 1, 1000);
        (void)search_since(store, NEW_WALL_MS);
        ck_assert_uint_eq(seen.count, 0);

        (void)store_write(store, &(struct store_batch){ .truncate_from = 300 });
        append_new(store, 2, 300);
        (void)append(store, 2, 301, 1000, NULL);
        ck_assert_int_eq(store_flush(store), 0);
        (void)search_since(store, NEW_WALL_MS);
        ck_assert_uint_eq(seen.count, 1);
        ck_assert_uint_eq(seen.indices[0], 300);
        store_close(store);
}

/* Bit 0 of the position says that the entry names the lock "a", and bit 1 that it names "b". */
static const char *const lock_columns[] = { "ab", "a", "b", "b\nc\na", NULL, "c\na\nd", "bb\nb", "a\nb" };

/* The entries that the log should have. */
struct model {
        unsigned seed;
        uint64_t term, first, last;
        uint8_t columns[20000]; /* of each entry: its position in lock_columns */
};

static uint64_t draw_below(struct model *model, uint64_t limit)
{
        return (uint64_t)rand_r(&model->seed) % limit;
}

static void grow_log(struct store *store, struct model *model)
{
        const uint64_t rarity = UINT64_C(1) << draw_below(model, 10);

        for (uint64_t left = 1 + draw_below(model, 600); left > 0; left--) {
                const uint64_t column =
                        draw_below(model, rarity) == 0 ? draw_below(model, ARRAY_SIZE(lock_columns)) : 0;

                model->columns[++model->last] = (uint8_t)column;
                append_named(store, model->term, model->last, lock_columns[column]);
        }
}

static void cut_end(struct store *store, struct model *model)
{
        model->last = model->first - 1 + draw_below(model, model->last - model->first + 1);
        model->term++;
        (void)store_write(store, &(struct store_batch){ .truncate_from = model->last + 1 });
}

static void trim_start(struct store *store, struct model *model)
{
        const struct raft_base base = base_of(model->first + draw_below(model, model->last - model->first + 1), 1);

        model->first = base.index + 1;
        (void)store_write(store, &(struct store_batch){ .base = &base, .trim_to = model->first });
}

static void compare_pages(struct store *store, struct model *model, const char *lock, unsigned bit)
{
        uint64_t after = draw_below(model, model->last);

        do {
                size_t found = 0;

                search(store, lock, after, 1 + (size_t)draw_below(model, 200));
                for (uint64_t index = MAX(after + 1, model->first); index <= seen.looked_until; index++)
                        if (model->columns[index] & bit)
                                ck_assert_uint_eq(seen.indices[found++], index);
                ck_assert_uint_eq(seen.count, found);
                after = seen.looked_until;
        } while (seen.more);
        ck_assert_uint_eq(after, model->last);
}

TEST_LOOP(a_search_finds_all_entries_while_the_log_is_trimmed_and_replaced, 0, 6)
{
        struct model model = { .seed = (unsigned)_i, .term = 1, .first = 1 };
        struct store *store = open_store();

        for (unsigned round = 0; round < 30; round++) {
                grow_log(store, &model);
                ck_assert_int_eq(store_flush(store), 0);
                compare_pages(store, &model, "a", 1);
                compare_pages(store, &model, "b", 2);
                if (round % 4 == 3)
                        cut_end(store, &model);
                else if (round % 8 == 6)
                        trim_start(store, &model);
        }
        store_close(store);
}

static size_t count_entries(struct store *store, const char *lock)
{
        size_t count = 0;

        seen.looked_until = 0;
        do {
                search(store, lock, seen.looked_until, LIMIT_PAGE_ROWS);
                count += seen.count;
        } while (seen.more);
        return count;
}

TEST(a_search_finds_the_entries_of_a_log_that_is_longer_than_the_index)
{
        const uint64_t distance = 66000;
        struct store *store = open_store();

        for (uint64_t round = 0; round < 5; round++) {
                append_named(store, 1, round * distance + 1, "a");
                append_others(store, round * distance + 2, (round + 1) * distance);
                ck_assert_uint_eq(count_entries(store, "a"), round + 1);
        }
        store_close(store);
}

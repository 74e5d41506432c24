/* The store: the tables that keep grants and the entries of operators for the history. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/history.h"
#include "unit/store_kit.h"

#define WALL_MS 1700000000000

/* An entry with a body is of an operator. An extension is of a key. */
static bool describe_any(const struct raft_entry *entry, struct store_columns *ret_columns)
{
        *ret_columns = (struct store_columns){ .by_operator = entry->size > 0 };
        if (entry->kind == LOCK_CHANGE_EXTEND)
                (void)strcpy(ret_columns->lock, "redis-key/0/a\nredis-key/0/b");
        return true;
}

static struct store *open_any(void)
{
        static const struct store_kinds kinds = { .word = entry_kind_word, .describe = describe_any };
        struct store *store = NULL;

        ck_assert_msg(store_open(directory, NODE, &kinds, &store, error) == 0, "%s", error);
        return store;
}

/* Appends and applies the entries, and trims all earlier ones. */
static void apply(struct store *store, uint64_t first, uint64_t last, unsigned kind, bool by_operator)
{
        struct raft_base base = base_of(last, 1);

        for (uint64_t index = first; index <= last; index++) {
                struct raft_entry *entry = calloc(1, sizeof(*entry) + 1);
                const struct raft_entry *one = entry;

                *entry = (struct raft_entry){ .index = index, .term = 1, .kind = kind, .wall_ms = WALL_MS + index };
                entry->size = by_operator;
                (void)store_write(store, &(struct store_batch){ .entries = &one, .entry_count = 1 });
                free(entry);
        }
        (void)store_write(store, &(struct store_batch){ .trim_to = first });
        (void)store_write(store, &(struct store_batch){ .base = &base });
        ck_assert_int_eq(store_flush(store), 0);
}

static void grant(struct store *store, uint64_t index, const char *lock)
{
        struct store_grant one = { .index = index };

        ck_assert(lock_name_set(&one.lock, lock, strlen(lock)) && client_id_set(&one.client, "next", 4));
        store_add_grant(store, &one);
}

struct page {
        bool done, more;
        size_t rows, grants, bytes;
        uint64_t until, since;
};

static void keep_page(void *context, const struct store_event *event)
{
        struct bytes_reader data = bytes_reader_of(event->data, event->size);
        struct page *page = context;
        struct store_grant one;

        ck_assert_msg(!event->text, "%s", event->text);
        if (event->kind != STORE_HISTORY)
                return;
        *page = (struct page){ .done = true,
                               .more = event->more,
                               .rows = event->entry_count,
                               .bytes = event->size,
                               .until = event->looked_until,
                               .since = event->audit_since_wall_ms };
        while (store_next_grant(&data, &one))
                page->grants++;
}

static struct page read_page(struct store *store, const char *lock, uint64_t after, uint64_t applied)
{
        struct page page = { .done = false };

        store_read_exact_history(store, 1, lock, after, applied, /* since_wall_ms= */ 0, LIMIT_PAGE_ROWS);
        while (!page.done) {
                ck_assert_int_eq(poll(&(struct pollfd){ .fd = store_fd(store), .events = POLLIN }, 1, -1), 1);
                store_process(store, keep_page, &page);
        }
        return page;
}

FIXTURE(make_directory, remove_directory)

TEST(the_newest_entries_of_operators_stay_and_an_eviction_pushes_out_no_others)
{
        const uint64_t most = LIMIT_AUDIT_ENTRIES;
        struct store *store = open_any();

        apply(store, 1, most, LOCK_CHANGE_BREAK, true);
        apply(store, most + 1, most + 10, LOCK_CHANGE_RESET_PERIOD, false);
        ck_assert_uint_eq(read_page(store, NULL, 0, most + 10).since, WALL_MS + 1);
        apply(store, most + 11, most + 13, LOCK_CHANGE_BREAK, true);
        ck_assert_int_eq(ask("dlock.db", "SELECT min(idx) FROM audit"), 4);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM audit"), LIMIT_AUDIT_ENTRIES);
        ck_assert_uint_eq(read_page(store, NULL, 0, most + 13).since, WALL_MS + 3);
        ck_assert_uint_eq(read_page(store, NULL, 0, most + 13).until, 3 + LIMIT_PAGE_ROWS);
        apply(store, most + 14, 2 * most + 14, LOCK_CHANGE_EVICT, true);
        ck_assert_int_eq(ask("dlock.db", "SELECT min(idx) FROM audit"), 4);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM audit"), 2LL * LIMIT_AUDIT_ENTRIES);
        ck_assert_uint_eq(read_page(store, NULL, 0, 2 * most + 14).since, WALL_MS + most + 14);
        store_close(store);
}

TEST(a_grant_stays_as_long_as_its_entry)
{
        struct store *store = open_any();

        grant(store, 1, "by-operator");
        apply(store, 1, 1, LOCK_CHANGE_BREAK, true);
        grant(store, 2, "by-user");
        apply(store, 2, 2, LOCK_CHANGE_RELEASE, false);
        ck_assert_uint_eq(read_page(store, NULL, 0, 2).grants, 2);
        apply(store, 3, 3, LOCK_CHANGE_RELEASE, false);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM granted"), 1);
        ck_assert_uint_eq(read_page(store, "by-operator", 0, 3).grants, 1);
        apply(store, 4, 3 + LIMIT_AUDIT_ENTRIES, LOCK_CHANGE_BREAK, true);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM granted"), 0);
        store_close(store);
}

TEST(pages_have_grants_that_were_not_written_yet_and_fit_a_reply)
{
        struct store *store = open_any();
        struct page page = { .more = true };
        char name[LIMIT_LOCK_NAME_BYTES + 1];
        size_t grants = 0;

        apply(store, 1, 100, LOCK_CHANGE_CLOSE, false);
        for (unsigned i = 0; i < 6400; i++) {
                (void)snprintf(name, sizeof(name), "%0*u", LIMIT_LOCK_NAME_BYTES, i);
                grant(store, 1 + i / 64, name);
        }
        while (page.more) {
                page = read_page(store, NULL, page.until, 99);
                ck_assert_uint_lt(page.bytes, LIMIT_CLIENT_REPLY_BYTES / 4);
                ck_assert_uint_eq(page.grants, 64 * page.rows);
                grants += page.grants;
        }
        ck_assert_uint_eq(grants, 6336);
        store_close(store);
}

TEST_LOOP(the_table_begins_anew_after_a_gap_that_an_older_version_left, 0, 2)
{
        struct store *store = open_any();

        apply(store, 1, 5, LOCK_CHANGE_BREAK, true);
        apply(store, 6, 10, LOCK_CHANGE_BREAK, true);
        store_close(store);
        run_sql(_i ? "DELETE FROM audit WHERE idx > 4; UPDATE audit_span SET last_index = 4"
                   : "DELETE FROM audit WHERE idx > 5; UPDATE audit_span SET last_index = 5");
        store = open_any();
        ck_assert_uint_eq(read_page(store, NULL, 0, 10).since, WALL_MS + (_i ? 6 : 1));
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM audit"), _i ? 5 : 10);
        store_close(store);
}

TEST(entries_that_keys_displace_stay_within_the_size_of_the_log_until_it_has_no_key)
{
        struct store *store = open_any();

        grant(store, 2, "deploy");
        apply(store, 1, 1, LOCK_CHANGE_EXTEND, false);
        apply(store, 2, 2, LOCK_CHANGE_RELEASE, false);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM displaced"), 0);
        for (uint64_t first = 3; first < 200; first += 10) {
                struct raft_base base = base_of(first + 9, 1);

                for (uint64_t index = first; index <= base.index; index++) {
                        const struct raft_entry *entry = &(struct raft_entry){
                                .index = index, .term = 1, .kind = index % 2 ? LOCK_CHANGE_EXTEND : LOCK_CHANGE_RELEASE
                        };

                        (void)store_write(store, &(struct store_batch){ .entries = &entry, .entry_count = 1 });
                }
                (void)store_write(store, &(struct store_batch){ .base = &base, .trim_to = first });
                if (first != 33)
                        continue;
                ck_assert_int_eq(store_flush(store), 0);
                store_close(store);
                store = open_any();
                ck_assert_uint_eq(read_page(store, "deploy", 0, base.index).grants, 1);
        }
        ck_assert_int_eq(store_flush(store), 0);
        ck_assert_uint_eq(read_page(store, NULL, 0, 202).rows, 30);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM granted"), 0);
        apply(store, 203, 210, LOCK_CHANGE_RELEASE, false);
        apply(store, 211, 220, LOCK_CHANGE_RELEASE, false);
        ck_assert_int_eq(ask("dlock.db", "SELECT count(*) FROM displaced"), 0);
        store_close(store);
}

/* lock/notable: the pages have each hold that top shows, and few others (ADD-ONS.md O31, O38). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "lock/notable.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define ORDINARY_HOLDS (2 * LIMIT_NOTABLE_LOOK_HOLDS + 100)

struct walk {
        char *names; /* each has a space before and after it */
        size_t rows, pages;
};

static struct walk walk_pages(const char *prefix, size_t limit)
{
        const struct lock_name prefix_name = prefix[0] != '\0' ? name_of(prefix) : (struct lock_name){ .size = 0 };
        struct lock_view after = { .name = "", .token = UINT64_MAX };
        struct walk walk = { .names = phrase(" ") };
        struct notable_page page;

        do {
                page = lock_table_find_notable(table, &prefix_name, &after, limit);
                ck_assert_uint_le(page.count, limit);
                ck_assert(page.count > 0 || !page.has_more);
                for (size_t i = 0; i < page.count; i++) {
                        const int order = strcmp(after.name, page.views[i].name);

                        ck_assert(order < 0 || (order == 0 && after.token < page.views[i].token));
                        after = page.views[i];
                        phrase_add(&walk.names, "%s ", after.name);
                }
                walk.rows += page.count;
                walk.pages++;
                free(page.views);
        } while (page.has_more);
        return walk;
}

static void expect_listed(struct walk walk, const char *lock)
{
        ck_assert_msg(strstr(walk.names, phrase(" %s ", lock)), "%s is not in%s", lock, walk.names);
}

/* The order of these names has nothing to do with the order of their grants. */
static const char *name_ordinary(unsigned number)
{
        return phrase("m%05u", (number * 7919 + 5000) % ORDINARY_HOLDS);
}

FIXTURE(lock_setup, lock_teardown)

TEST(the_few_notable_holds_are_found_among_very_many)
{
        for (unsigned i = 0; i < LIMIT_NOTABLE_OLDEST; i++)
                (void)hold("root", phrase("dlock/old-%u", i));
        for (unsigned i = 0; i < ORDINARY_HOLDS; i++)
                (void)hold("ann", name_ordinary(i));
        (void)hold("ann", "m10000-waited");
        (void)wait_for("bob", "m10000-waited");

        const struct walk walk = walk_pages("", LIMIT_PAGE_ROWS);

        for (unsigned i = 0; i < LIMIT_NOTABLE_OLDEST; i++)
                expect_listed(walk, name_ordinary(i));
        expect_listed(walk, "m10000-waited");
        ck_assert_uint_eq(walk.pages, 3);
        ck_assert_uint_le(walk.rows, 1 + walk.pages * (LIMIT_NOTABLE_OLDEST + 1));
}

TEST_LOOP(pages_of_any_size_miss_no_holder_of_a_lock_with_waiters, 1, 30)
{
        for (unsigned i = 0; i < 50; i++)
                (void)hold("ann", phrase("in/%02u", i));
        for (unsigned i = 0; i < 10; i++)
                (void)make(with_slots(10, request_of(LOCK_CHANGE_PREEMPT, "ann", "in/25-shared")));
        (void)wait_for("bob", "in/25-shared");
        (void)hold("ann", "out");

        const struct walk walk = walk_pages("in/", (size_t)_i);
        size_t shared_count = 0;

        for (const char *at = walk.names; (at = strstr(at, "shared")); at++)
                shared_count++;
        ck_assert_uint_eq(shared_count, 10);
        expect_listed(walk, "in/00");
        ck_assert_ptr_null(strstr(walk.names, "out"));
}

TEST(an_empty_table_has_one_empty_page)
{
        const struct walk walk = walk_pages("", LIMIT_PAGE_ROWS);

        ck_assert_uint_eq(walk.rows, 0);
        ck_assert_uint_eq(walk.pages, 1);
}

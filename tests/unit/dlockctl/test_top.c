/* The rankings of dlockctl top, against all rows sorted. */
#include <string.h>

#include "dlockctl/top/top.h"
#include "unit/suite.h"

#define ROWS 500

static struct dlock_row rows[ROWS];
static char names[ROWS][16];

static void make_rows(unsigned seed)
{
        for (size_t i = 0; i < ROWS; i++) {
                (void)snprintf(names[i], sizeof(names[i]), "lock-%zu", i);
                rows[i] = (struct dlock_row){ .lock = names[i],
                                              .owner = "ann",
                                              .user = "",
                                              .host = "",
                                              .unit = "",
                                              .note = "",
                                              .token = 1 + (i * 7919 + seed) % 10007,
                                              .waiting = (uint32_t)((i * 31 + seed) % 97) };
        }
}

static int by_token(const void *a, const void *b)
{
        const struct dlock_row *left = a, *right = b;

        return (left->token > right->token) - (left->token < right->token);
}

static int by_waiters(const void *a, const void *b)
{
        const struct dlock_row *left = a, *right = b;

        return left->waiting != right->waiting ? (left->waiting < right->waiting) - (left->waiting > right->waiting)
                                               : by_token(a, b);
}

static void expect_first(const struct top_ranking *ranking, int (*compare)(const void *a, const void *b))
{
        struct dlock_row sorted[ROWS];

        (void)memcpy(sorted, rows, sizeof(rows));
        qsort(sorted, ROWS, sizeof(sorted[0]), compare);
        ck_assert_uint_eq(ranking->count, TOP_HOLDS_MAX);
        for (size_t i = 0; i < ranking->count; i++)
                ck_assert_str_eq(ranking->holds[i]->row.lock, sorted[i].lock);
}

TEST(a_ranking_has_the_first_of_all_rows)
{
        struct top_ranking waited = { .by_waiters = true }, oldest = { .by_waiters = false };

        make_rows(5);
        /* A second pass changes nothing. */
        for (unsigned round = 1; round <= 2; round++)
                for (size_t i = 0; i < ROWS; i++) {
                        top_rank(&waited, &rows[i], round);
                        top_rank(&oldest, &rows[i], round);
                }
        expect_first(&waited, by_waiters);
        expect_first(&oldest, by_token);
        top_rank_forget(&waited, NULL, UINT_MAX);
        top_rank_forget(&oldest, NULL, UINT_MAX);
}

TEST(a_ranking_follows_a_lock_and_forgets_what_was_not_seen_again)
{
        struct top_ranking waited = { .by_waiters = true };
        struct dlock_row row;

        make_rows(5);
        for (size_t i = 0; i < 3; i++) {
                rows[i].waiting = 3 - (uint32_t)i;
                top_rank(&waited, &rows[i], 1);
        }
        row = rows[2];
        row.waiting = 9;
        row.token = 20000; /* another holder */
        top_rank(&waited, &row, 2);
        ck_assert_uint_eq(waited.count, 3);
        ck_assert_str_eq(waited.holds[0]->row.lock, "lock-2");
        row.waiting = 0;
        top_rank(&waited, &row, 2);
        ck_assert_uint_eq(waited.count, 2);
        top_rank(&waited, &rows[1], 2);
        top_rank_forget(&waited, "lock-1", 2);
        ck_assert_uint_eq(waited.count, 2);
        top_rank_forget(&waited, NULL, 2);
        ck_assert_uint_eq(waited.count, 1);
        ck_assert_str_eq(waited.holds[0]->row.lock, "lock-1");
        top_rank_forget(&waited, NULL, UINT_MAX);
        ck_assert_uint_eq(waited.count, 0);
}

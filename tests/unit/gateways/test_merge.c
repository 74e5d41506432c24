/* The metrics of several nodes, and of locks with any names, as one text. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "unit/suite.h"
#include "web/api/merge.h"

static struct bytes out;

static void set_up(void)
{
        out = (struct bytes){ 0 };
}

static void tear_down(void)
{
        bytes_done(&out);
}

static void expect_text(const char *expected)
{
        bytes_put_u8(&out, 0);
        ck_assert_str_eq((const char *)out.data, expected);
}

FIXTURE(set_up, tear_down)

TEST(samples_of_a_metric_stand_together)
{
        static const char *const texts[] = {
                "# HELP a_total A.\n# TYPE a_total counter\na_total{node=\"x\"} 1\n"
                "# HELP b B.\n# TYPE b gauge\nb{node=\"x\"} 2\nb{node=\"x\",c=\"d\"} 3\n",
                "# HELP b B.\n# TYPE b gauge\nb{node=\"y\"} 4\n"
                "# HELP a_total A.\n# TYPE a_total counter\na_total{node=\"y\"} 5\n",
        };

        merge_texts(&out, texts, 2);
        expect_text(
                "# HELP a_total A.\n# TYPE a_total counter\na_total{node=\"x\"} 1\na_total{node=\"y\"} 5\n"
                "# HELP b B.\n# TYPE b gauge\nb{node=\"x\"} 2\nb{node=\"x\",c=\"d\"} 3\nb{node=\"y\"} 4\n");
}

/* Nodes of different versions count different things. A metric may have no sample, and its name may begin like another
 * one. */
TEST(metric_that_only_some_nodes_have_is_kept)
{
        static const char *const texts[] = {
                "# HELP a A.\n# TYPE a gauge\n# HELP a_b A.\n# TYPE a_b gauge\na_b 1\n",
                "",
                "# HELP new C.\n# TYPE new gauge\nnew 3\n# HELP a A.\n# TYPE a gauge\na 2\n",
                "# HELP new C.\n# TYPE new gauge\nnew 4\n",
        };

        merge_texts(&out, texts, 4);
        expect_text(
                "# HELP a A.\n# TYPE a gauge\na 2\n# HELP a_b A.\n# TYPE a_b gauge\na_b 1\n"
                "# HELP new C.\n# TYPE new gauge\nnew 3\nnew 4\n");
}

TEST(name_cannot_leave_its_quotes)
{
        merge_put_value(&out, "", "a\"} 1\nb\\{ü}");
        expect_text("\"a\\\"} 1\\nb\\\\{ü}\"");
}

TEST(lock_has_one_sample_of_each_metric)
{
        const struct dlock_row rows[] = {
                { .lock = "a\"b", .held_ms = 90050, .holders = 2, .slots = DLOCK_SHARED, .waiting = 1 },
                { .lock = "a\"b", .held_ms = 10, .holders = 2, .slots = DLOCK_SHARED, .waiting = 1 },
                { .lock = "c", .held_ms = 7, .holders = 1 },
        };
        struct merge_locks locks = { .count = 0 };

        for (size_t i = 0; i < 3; i++)
                merge_add_lock(&locks, &rows[i]);
        ck_assert_uint_eq(locks.count, 2);
        merge_put_locks(&out, &locks);
        merge_free_locks(&locks);
        bytes_put_u8(&out, 0);
        ck_assert_ptr_nonnull(strstr((const char *)out.data,
                                     " gauge\ndlock_lock_held_seconds{lock=\"a\\\"b\"} 90.050\n"
                                     "dlock_lock_held_seconds{lock=\"c\"} 0.007\n# HELP"));
        ck_assert_ptr_nonnull(
                strstr((const char *)out.data,
                       " gauge\ndlock_lock_holders{lock=\"a\\\"b\"} 2\ndlock_lock_holders{lock=\"c\"} 1\n# HELP"));
        ck_assert_ptr_nonnull(
                strstr((const char *)out.data,
                       " gauge\ndlock_lock_waiters{lock=\"a\\\"b\"} 1\ndlock_lock_waiters{lock=\"c\"} 0\n# HELP"));
        ck_assert_ptr_nonnull(strstr((const char *)out.data, "\ndlock_locks_left_out 0\n"));
}

TEST(locks_with_samples_are_limited)
{
        struct merge_locks locks = { .count = 0 };
        char name[16];

        for (int i = 0; i <= MERGE_LOCKS_MAX; i++) {
                (void)snprintf(name, sizeof(name), "%d", i);
                ck_assert(!locks.lacks_some);
                merge_add_lock(&locks, &(const struct dlock_row){ .lock = name, .holders = 1 });
        }
        ck_assert_uint_eq(locks.count, MERGE_LOCKS_MAX);
        merge_put_locks(&out, &locks);
        merge_free_locks(&locks);
        bytes_put_u8(&out, 0);
        ck_assert_ptr_nonnull(strstr((const char *)out.data, "{lock=\"999\"}"));
        ck_assert_ptr_null(strstr((const char *)out.data, "{lock=\"1000\"}"));
        ck_assert_ptr_nonnull(strstr((const char *)out.data, "\ndlock_locks_left_out 1\n"));
}

/* What a node counts: how long things take, and the text that Prometheus reads. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockd/latency.h"
#include "unit/suite.h"

#define MS UINT64_C(1000000)

static struct bytes out;

static void set_up(void)
{
        out = (struct bytes){ 0 };
}

static void tear_down(void)
{
        bytes_done(&out);
}

/* --- times --- */

static uint64_t count_of(const struct histogram *histogram)
{
        uint64_t count = 0;

        for (size_t i = 0; i < ARRAY_SIZE(histogram->counts); i++)
                count += histogram->counts[i];
        return count;
}

FIXTURE(set_up, tear_down)

TEST(time_counts_in_the_first_bucket_that_it_fits)
{
        struct histogram histogram = { .sum_ns = 0 };

        histogram_add(&histogram, 0, 1);
        histogram_add(&histogram, 100000, 1); /* just fits 0.1 ms */
        histogram_add(&histogram, 100001, 3);
        histogram_add(&histogram, 10000 * MS, 1); /* just fits 10 s */
        histogram_add(&histogram, 10000 * MS + 1, 1);
        ck_assert_uint_eq(histogram.counts[0], 2);
        ck_assert_uint_eq(histogram.counts[1], 3);
        ck_assert_uint_eq(histogram.counts[HISTOGRAM_BUCKETS - 1], 1);
        ck_assert_uint_eq(histogram.counts[HISTOGRAM_BUCKETS], 1);
        ck_assert_uint_eq(histogram.sum_ns, 100000 + 3 * 100001 + 20000 * MS + 1);
}

TEST(entries_are_measured_from_their_turn_to_their_answer)
{
        struct latency latency = { .count = 0 };

        latency_begin(&latency, 5, 7, 10 * MS);
        latency_begin(&latency, 8, 8, 11 * MS);
        latency_end(&latency, 4, 12 * MS); /* an answer to an earlier entry */
        ck_assert_uint_eq(count_of(&latency.histogram), 0);
        latency_end(&latency, 6, 14 * MS); /* two of the first turn took 4 ms, */
        ck_assert_uint_eq(count_of(&latency.histogram), 2);
        latency_end(&latency, 8, 20 * MS); /* the third 10, and the one of the second turn 9 */
        ck_assert_uint_eq(count_of(&latency.histogram), 4);
        ck_assert_uint_eq(latency.histogram.sum_ns, (4 + 4 + 10 + 9) * MS);
        ck_assert_uint_eq(latency.count, 0);
}

TEST(entries_of_a_former_leader_are_not_measured)
{
        struct latency latency = { .count = 0 };

        latency_begin(&latency, 5, 7, 10 * MS);
        latency_forget(&latency);
        latency_begin(&latency, 6, 6, 20 * MS); /* it leads again, and the others were replaced */
        latency_end(&latency, 6, 21 * MS);
        ck_assert_uint_eq(count_of(&latency.histogram), 1);
        ck_assert_uint_eq(latency.histogram.sum_ns, MS);
}

TEST(every_entry_of_a_slow_disk_counts)
{
        struct latency latency = { .count = 0 };

        for (uint64_t i = 0; i < 3 * LATENCY_ITERATIONS; i++)
                latency_begin(&latency, i + 1, i + 1, i);
        latency_end(&latency, 3 * LATENCY_ITERATIONS, 1000);
        ck_assert_uint_eq(count_of(&latency.histogram), 3 * LATENCY_ITERATIONS);
        ck_assert_uint_eq(latency.count, 0);
        /* The ring goes round. */
        for (uint64_t i = 0; i < 3 * LATENCY_ITERATIONS; i++) {
                latency_begin(&latency, 1000 + i, 1000 + i, i);
                latency_end(&latency, 1000 + i, i);
        }
        ck_assert_uint_eq(count_of(&latency.histogram), 6 * LATENCY_ITERATIONS);
}

/* --- text --- */

static void expect_text(const char *expected)
{
        bytes_put_u8(&out, 0);
        ck_assert_str_eq((const char *)out.data, expected);
}

TEST(samples_name_their_node)
{
        struct exposition text = { .out = &out, .node = "follower-1" };

        exposition_begin(&text, "dlock_locks", "gauge", "Held locks.");
        exposition_put(&text, "", UINT64_MAX);
        exposition_put(&text, "reason=\"held\"", 0);
        exposition_put_seconds(&text, 0.0125);
        expect_text(
                "# HELP dlock_locks Held locks.\n"
                "# TYPE dlock_locks gauge\n"
                "dlock_locks{node=\"follower-1\"} 18446744073709551615\n"
                "dlock_locks{node=\"follower-1\",reason=\"held\"} 0\n"
                "dlock_locks{node=\"follower-1\"} 0.0125\n");
}

TEST(buckets_contain_the_shorter_times)
{
        struct exposition text = { .out = &out, .node = "leader" };
        struct histogram histogram = { .sum_ns = 0 };
        const char *seen;

        histogram_add(&histogram, 200000, 2);
        histogram_add(&histogram, 3 * MS, 1);
        histogram_add(&histogram, 60000 * MS, 1);
        exposition_begin(&text, "dlock_sync_seconds", "histogram", "Time.");
        exposition_put_histogram(&text, &histogram);
        bytes_put_u8(&out, 0);
        seen = (const char *)out.data;
        ck_assert_ptr_nonnull(strstr(seen,
                                     "\ndlock_sync_seconds_bucket{node=\"leader\",le=\"0.0001\"} 0\n"
                                     "dlock_sync_seconds_bucket{node=\"leader\",le=\"0.00025\"} 2\n"));
        ck_assert_ptr_nonnull(strstr(seen,
                                     "\ndlock_sync_seconds_bucket{node=\"leader\",le=\"0.0025\"} 2\n"
                                     "dlock_sync_seconds_bucket{node=\"leader\",le=\"0.005\"} 3\n"));
        ck_assert_ptr_nonnull(strstr(seen,
                                     "\ndlock_sync_seconds_bucket{node=\"leader\",le=\"10\"} 3\n"
                                     "dlock_sync_seconds_bucket{node=\"leader\",le=\"+Inf\"} 4\n"
                                     "dlock_sync_seconds_sum{node=\"leader\"} 60.0034\n"
                                     "dlock_sync_seconds_count{node=\"leader\"} 4\n"));
}

/* How dlockctl reads what a node counts. cli/metrics.txt has what it prints. */
#include <math.h>

#include "dlockctl/top/samples.h"
#include "unit/cli_kit.h"

static const char text[] =
        "dlock_term{node=\"leader\"} 3\n"
        "# HELP dlock_sync_seconds Time to sync.\n"
        "# TYPE dlock_sync_seconds histogram\n"
        "dlock_sync_seconds_bucket{node=\"leader\",le=\"0.00025\"} 60\n"
        "dlock_sync_seconds_bucket{node=\"leader\",le=\"2.5\"} 99\n"
        "dlock_sync_seconds_bucket{node=\"leader\",le=\"+Inf\"} 100\n"
        "dlock_sync_seconds_sum{node=\"leader\"} 20.5\n"
        "dlock_sync_seconds_count{node=\"leader\"} 100\n";

FIXTURE(cli_begin, cli_finish)

TEST(percentile_is_the_limit_that_reaches_it)
{
        struct samples_histogram sync, commit;

        samples_read_histogram(text, "dlock_sync_seconds", &sync);
        ck_assert_double_eq(samples_percentile(&sync, 60), 0.00025);
        ck_assert_double_eq(samples_percentile(&sync, 61), 2.5);
        ck_assert(isinf(samples_percentile(&sync, 100)));
        samples_read_histogram(text, "dlock_commit_seconds", &commit);
        ck_assert(isnan(samples_percentile(&commit, 50)));
        samples_subtract(&sync, &sync);
        ck_assert(isnan(samples_percentile(&sync, 50)));
}

TEST(sample_that_is_cut_is_left_out)
{
        static const char *const broken[] = { "",
                                              "dlock_term",
                                              "dlock_term{node=\"leader\"}",
                                              "dlock_term{node=\"leader\"\n} 3",
                                              "dlock_term{node=\"lea",
                                              "# dlock_term{node=\"x\"} 3" };
        struct sample sample;

        for (size_t i = 0; i < sizeof(broken) / sizeof(broken[0]); i++) {
                const char *rest = broken[i];

                ck_assert_msg(!samples_next(&rest, &sample), "%s", broken[i]);
        }
}

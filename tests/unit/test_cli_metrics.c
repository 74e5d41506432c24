/* dlockctl with what a node counts. */
#include <math.h>

#include "dlockctl/top/samples.h"
#include "unit/cli_kit.h"

static const char text[] = "# HELP dlock_term Term of the cluster.\n"
                           "# TYPE dlock_term gauge\n"
                           "dlock_term{node=\"leader\"} 3\n"
                           "# HELP dlock_refusals_total Refused requests.\n"
                           "# TYPE dlock_refusals_total counter\n"
                           "dlock_refusals_total{node=\"leader\",reason=\"held\"} 12\n"
                           "dlock_refusals_total{node=\"leader\",reason=\"limit\"} 0\n"
                           "# HELP dlock_sync_seconds Time to sync.\n"
                           "# TYPE dlock_sync_seconds histogram\n"
                           "dlock_sync_seconds_bucket{node=\"leader\",le=\"0.00025\"} 60\n"
                           "dlock_sync_seconds_bucket{node=\"leader\",le=\"2.5\"} 99\n"
                           "dlock_sync_seconds_bucket{node=\"leader\",le=\"+Inf\"} 100\n"
                           "dlock_sync_seconds_sum{node=\"leader\"} 20.5\n"
                           "dlock_sync_seconds_count{node=\"leader\"} 100\n";

START_TEST(metrics_are_told_with_their_meaning)
{
        cli_run("metrics", TO(METRICS, YES, .text = text));
        cli_asked("metrics\n");
        cli_said(0, "METRIC                     VALUE                MEANING\n"
                    "dlock_term                 3                    Term of the cluster.\n"
                    "dlock_refusals_total held  12                   Refused requests.\n"
                    "dlock_sync_seconds         0.25 ms, 99%: 2.5 s  Time to sync.\n");
}
END_TEST

START_TEST(metrics_of_scripts_are_numbers)
{
        cli_run("--json metrics", TO(METRICS, YES, .text = text));
        cli_said_json(0, "{'node':'leader','dlock_term':3,'dlock_refusals_total':{'held':12,'limit':0},"
                         "'dlock_sync_seconds_bucket':{'0.00025':60,'2.5':99,'+Inf':100},'dlock_sync_seconds_sum':20.5,'dlock_sync_seconds_count':100}");
}
END_TEST

START_TEST(scripts_of_the_first_version_find_its_field)
{
        cli_run("--json metrics", TO(METRICS, YES, .text = "dlock_version_info{node=\"leader\",version=\"1.1.0\"} 1\n"));
        cli_said_json(0, "{'node':'leader','dlock_version_info':{'1.1.0':1,'1.0.0':0}}");
}
END_TEST

START_TEST(node_without_metrics_says_so)
{
        cli_run("metrics", TO(METRICS, REJECTED, .reason = "too old"));
        cli_failed(2, "too old");
}
END_TEST

START_TEST(percentile_is_the_limit_that_reaches_it)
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
END_TEST

START_TEST(sample_that_is_cut_is_left_out)
{
        static const char *const broken[] = { "", "dlock_term", "dlock_term{node=\"leader\"}", "dlock_term{node=\"leader\"\n} 3", "dlock_term{node=\"lea", "# dlock_term{node=\"x\"} 3" };
        struct sample sample;

        for (size_t i = 0; i < sizeof(broken) / sizeof(broken[0]); i++) {
                const char *rest = broken[i];

                ck_assert_msg(!samples_next(&rest, &sample), "%s", broken[i]);
        }
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_metrics");
        TCase *c = cli_case(s);

        tcase_add_test(c, metrics_are_told_with_their_meaning);
        tcase_add_test(c, metrics_of_scripts_are_numbers);
        tcase_add_test(c, scripts_of_the_first_version_find_its_field);
        tcase_add_test(c, node_without_metrics_says_so);
        tcase_add_test(c, percentile_is_the_limit_that_reaches_it);
        tcase_add_test(c, sample_that_is_cut_is_left_out);
        return s;
}

int main(void)
{
        return run_suite(suite());
}

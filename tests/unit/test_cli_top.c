/* What dlockctl top --once prints. The screen is tested on a terminal: tests/cluster/test_top.py. */
#include "unit/cli_kit.h"

#define STATE(at) { .node = "one", .role = "leader", .leader = "one", .version = "1.1.0", .cluster = { .bytes = { 1 } }, .term = 3, .commit = at, .applied = at, .log_first = 1, .log_last = at, \
                    .locks = 3, .voters = 2, .members = 2 }

static const struct wire_state before = STATE(1030), after = STATE(1130);

#define NODES_OF_CLUSTER TO(MEMBERS, YES, .index = 1130, \
                            .MEMBERS({ .id = 1, .name = "one", .address = "10.0.0.1:7402", .voter = true, .leader = true, .linked = true, .match = 1130, .level = 3 }, \
                                     { .id = 2, .name = "two", .address = "10.0.0.2:7402", .voter = true, .away = true, .match = 1100, .level = 3 }))
#define HOLDS TO(LIST, YES, .index = 1130, .ROWS({ .lock = "db", .owner = "ann", .token = 900, .held_ms = 65000, .host = "web1", .root = true, .note = "nightly" }, \
                                                 { .lock = "hot", .owner = "bob", .token = 1100, .held_ms = 300, .waiting = 4, .host = "web2", .root = true }, \
                                                 { .lock = "old", .owner = "eve", .token = 7, .held_ms = 864000000, .host = "web1", .root = true }))
/* What node "one" counts when it has run for so many seconds. */
#define COUNTS(uptime, requests, quick_syncs, syncs, commits)                        \
        "dlock_uptime_seconds{node=\"one\"} " #uptime "\n"                            \
        "dlock_requests_total{node=\"one\"} " #requests "\n"                          \
        "dlock_sync_seconds_bucket{node=\"one\",le=\"0.00025\"} " #quick_syncs "\n"    \
        "dlock_sync_seconds_bucket{node=\"one\",le=\"0.0025\"} " #syncs "\n"           \
        "dlock_sync_seconds_bucket{node=\"one\",le=\"+Inf\"} " #syncs "\n"             \
        "dlock_commit_seconds_bucket{node=\"one\",le=\"10\"} 0\n"                     \
        "dlock_commit_seconds_bucket{node=\"one\",le=\"+Inf\"} " #commits "\n"
#define COUNTED(...) TO(METRICS, YES, .text = COUNTS(__VA_ARGS__))
#define FIRST_ROUNDS(counted) \
        TO(STATUS, YES, .state = &before), TO(STATUS, YES, .state = &before), NODES_OF_CLUSTER, counted, TO(STATUS, YES, .state = &before), NODES_OF_CLUSTER, \
                TO(STATUS, YES, .state = &before), NODES_OF_CLUSTER
#define ROUNDS_WITH(counted) \
        FIRST_ROUNDS(COUNTED(98, 4000, 80000, 80000, 0)), COUNTED(99, 4000, 80000, 80000, 0), COUNTED(100, 5000, 90000, 90000, 0), TO(STATUS, YES, .state = &after), NODES_OF_CLUSTER, HOLDS, counted
/* Of the requests, 4 are of top. */
#define ROUNDS ROUNDS_WITH(COUNTED(102, 5244, 90060, 90100, 7))

START_TEST(top_once_shows_nodes_and_the_first_locks)
{
        cli_run("top --once", ROUNDS);
        cli_printed(0, "one leads in term 3, 3 locks, ");
        cli_printed(0, "WAITING  LOCK  HOLDER     HELD FOR  NOTE\n"
                       "4        hot   root@web2  0.3 s\n"
                       "\n"
                       "HELD FOR  LOCK  HOLDER     WAITING  NOTE\n"
                       "10 d 0 h  old   root@web1  0\n"
                       "65 s      db    root@web1  0        nightly\n"
                       "0.3 s     hot   root@web2  4\n");
        cli_printed(0, "  120    0.25/2.5  10000/10000\n");
        cli_printed(0, "\ntwo   10.0.0.2  stopped  30      -          -      -         -\n");
}
END_TEST

START_TEST(top_once_has_json)
{
        cli_run("top --once --json", ROUNDS);
        cli_said_json(0, "{'leader':'one','term':3,'locks':3}");
        cli_printed(0, "\"most_waited\":[{\"lock\":\"hot\",\"owner\":\"bob\",\"token\":1100,");
        cli_printed(0, "\"longest_held\":[{\"lock\":\"old\",");
        cli_printed(0, "{\"name\":\"two\",\"host\":\"10.0.0.2\",\"state\":\"stopped\",\"behind\":30,\"answer_ms\":null,\"requests_per_second\":null,\"sync_median_ms\":null,");
        cli_printed(0, "\"requests_per_second\":120.0,\"sync_median_ms\":0.25,\"sync_p99_ms\":2.5,\"commit_median_ms\":10000.0,\"commit_p99_ms\":10000.0}");
}
END_TEST

START_TEST(top_leaves_out_the_rates_of_a_node_that_counts_nothing_or_has_started_again)
{
        /* It is not asked a second time. */
        cli_run("top --once", FIRST_ROUNDS(TO(METRICS, REJECTED, .reason = "too old")), TO(STATUS, YES, .state = &after), NODES_OF_CLUSTER, HOLDS);
        cli_printed(0, "        -      -        -\ntwo ");
        cli_run("top --once", ROUNDS_WITH(COUNTED(1, 5, 9, 9, 0)));
        cli_printed(0, "        -      -        -\ntwo ");
}
END_TEST

START_TEST(top_without_locks_or_a_terminal_says_so)
{
        cli_run("top --once", FIRST_ROUNDS(COUNTED(1, 5, 9, 9, 0)), COUNTED(2, 5, 9, 9, 0), COUNTED(3, 5, 9, 9, 0), TO(STATUS, YES, .state = &after), NODES_OF_CLUSTER, TO(LIST, YES), COUNTED(4, 5, 9, 9, 0));
        cli_printed(0, "\nNo client waits for a lock.\n\nNo locks are held.\n");
        cli_run("top");
        cli_failed(2, "standard output is not a terminal with a screen: expected --once");
        cli_run("top --json");
        cli_failed(2, "--json prints one object: expected --once");
        cli_run("top --once --timeout 100ms -s /nonexistent.sock");
        cli_failed(4, "no server could be reached: /nonexistent.sock");
}
END_TEST

int main(void)
{
        Suite *suite = suite_create("cli_top");
        TCase *tests = cli_case(suite);

        tcase_add_test(tests, top_once_shows_nodes_and_the_first_locks);
        tcase_add_test(tests, top_once_has_json);
        tcase_add_test(tests, top_leaves_out_the_rates_of_a_node_that_counts_nothing_or_has_started_again);
        tcase_add_test(tests, top_without_locks_or_a_terminal_says_so);
        return run_suite(suite);
}

/* What "dlockctl service" tells, and which waiter a hold gives its service up to. Booted hosts test the rest. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "dlockctl/service/marks.h"
#include "report/services.h"
#include "unit/cli_kit.h"

#define HOUR_MS UINT64_C(3600000)
#define APP .lock = "my/app", .unit = "dlock-hold@my-app.service"
#define MAIL .lock = "mail", .unit = "dlock-hold@mail.service"

/* By name, mail comes first. */
#define TWO_SERVICES                                                                                                   \
        TO(LIST, YES, .ROWS({ .lock = "job", .owner = "ann", .token = 2, .unit = "cron.service" },                     \
                            { MAIL, .owner = "m", .token = 3 }, { APP, .owner = "a", .token = 4 },                     \
                            { .lock = "x", .owner = "eve", .token = 5, .unit = "dlock-hold@x.service?" })),            \
        TO(SHOW, YES, .ROWS({ MAIL, .owner = "m", .token = 3, .host = "web1", .held_ms = 2 * HOUR_MS })),              \
        TO(QUEUE, YES, .count = 0),                                                                                    \
        TO(SHOW, YES, .ROWS({ APP, .owner = "a", .token = 4, .host = "web1", .held_ms = 73 * HOUR_MS })),              \
        TO(QUEUE, YES, .ROWS({ APP, .owner = "ill-b", .token = 6, .host = "web2" },                                    \
                             { APP, .owner = "c", .token = 7, .host = "web3" })),                                      \
        TO(SHOW, YES, .ROWS({ .lock = "dlock/drained", .owner = "d", .token = 8, .host = "web4", .root = true,         \
                              .note = "new disk", .held_ms = 48 * HOUR_MS },                                           \
                            { .lock = "dlock/drained", .owner = "eve", .token = 9, .host = "web5" }))

START_TEST(the_list_tells_where_since_when_and_who_is_next)
{
        cli_run("service", TWO_SERVICES);
        cli_said(0, "SERVICE  RUNS ON  SINCE   NEXT\n"
                    "mail     web1     2 h     nobody\n"
                    "my-app   web1     3 days  web3, web2 (ill)\n"
                    "web4 is drained for 2 days: new disk\n");
        cli_run("service --json", TWO_SERVICES);
        cli_printed(0, "{\"service\":\"my-app\",\"lock\":\"my/app\",\"host\":\"web1\",\"host_verified\":true,");
        cli_run("service --json", TWO_SERVICES);
        cli_printed(0, "\"next\":[{\"host\":\"web3\",\"host_verified\":true,\"ill\":false},{\"host\":\"web2\",");
}
END_TEST

START_TEST(half_a_reading_is_not_shown)
{
        cli_run("service", TO(LIST, YES, .ROWS({ APP, .owner = "a", .token = 4 })),
                TO(SHOW, REJECTED, .reason = "not now"));
        cli_failed(2, "not now");
}
END_TEST

START_TEST(wrong_usage_gets_one_line)
{
        static const char *const wrong[][2] = {
                { "service add", "expected dlockctl service, service add UNIT" },
                { "service start app", "expected dlockctl service, service add UNIT" },
                { "service remove app --check true", "belong to service add" },
                { "service add --print ../app", "invalid unit ../app" },
                { "service add --print getty@", "invalid unit getty@" },
                { "service add --print 'a\\x0ab'", "invalid unit" },
                { "drain --reason 'a\nb'", "invalid --reason" },
        };

        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                cli_run(wrong[i][0]);
                cli_failed(2, wrong[i][1]);
        }
}
END_TEST

/* A letter for each waiter: h is a hold, i an ill one, and the others are none. */
static bool has_successor(const char *letters, bool healthy)
{
        struct dlock_row rows[8];
        struct dlock_answer queue = { .outcome = DLOCK_YES, .rows = rows };

        for (; *letters; letters++) {
                struct dlock_row *row = &rows[queue.count++];

                *row = (struct dlock_row){ APP, .owner = *letters == 'i' ? "ill-1" : "1", .user = "uid:1000",
                                           .host_verified = true };
                if (*letters == '?')
                        row->unit = "dlock-hold@my-app.service?";
                if (*letters == 'c')
                        row->unit = "cron.service";
                if (*letters == 'r')
                        row->host_verified = DLOCK_HOST_REMOVED;
                /* From another host; a person at an older node; a system user there. */
                if (*letters == 't' || *letters == 'p' || *letters == 's')
                        row->host_verified = false;
                if (*letters == 't' || *letters == 's')
                        row->user = *letters == 't' ? "tcp" : "uid:996";
        }
        return services_has_successor(&queue, healthy);
}

START_TEST(a_service_goes_only_to_a_hold_that_is_next)
{
        static const struct {
                const char *queue;
                bool if_drained, if_ill;
        } cases[] = {
                { "", false, false }, { "h", true, true }, { "hc", true, true }, { "s", true, true },
                { "i", true, false }, { "iih", true, true }, { "ich", true, false },
                { "ch", false, false }, { "?h", false, false }, { "t", false, false }, { "p", false, false },
                { "r", false, false },
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                ck_assert_msg(has_successor(cases[i].queue, false) == cases[i].if_drained, "%s", cases[i].queue);
                ck_assert_msg(has_successor(cases[i].queue, true) == cases[i].if_ill, "ill: %s", cases[i].queue);
        }
}
END_TEST

START_TEST(a_mark_is_the_first_line_of_a_regular_file)
{
        char directory[] = "/tmp/dlock-marks-XXXXXX", path[PATH_MAX];
        struct mark mark;
        FILE *file;

        ck_assert(mkdtemp(directory) && setenv("DLOCK_CONFIG_DIR", directory, 1) == 0);
        ck_assert(!mark_is_drained(&mark));
        ck_assert_int_eq(mkfifo(mark_drained_path(path), 0600), 0);
        ck_assert(!mark_is_drained(&mark) && unlink(path) == 0);
        file = fopen(path, "we");
        ck_assert(file && fputs("new disk\nREADY=1\n", file) >= 0 && fclose(file) == 0);
        ck_assert(mark_is_drained(&mark));
        ck_assert_str_eq(mark.reason, "new disk");
        ck_assert(unlink(path) == 0 && rmdir(directory) == 0 && unsetenv("DLOCK_CONFIG_DIR") == 0);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_service");
        TCase *c = cli_case(s);

        tcase_add_test(c, the_list_tells_where_since_when_and_who_is_next);
        tcase_add_test(c, half_a_reading_is_not_shown);
        tcase_add_test(c, wrong_usage_gets_one_line);
        tcase_add_test(c, a_service_goes_only_to_a_hold_that_is_next);
        tcase_add_test(c, a_mark_is_the_first_line_of_a_regular_file);
        return s;
}

int main(void)
{
        return run_suite(suite());
}

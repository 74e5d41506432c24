/* Which waiter a hold gives its service up to, and the marks of a host. cli/service.txt has what is printed. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "dlockctl/host/marks.h"
#include "report/services.h"
#include "unit/cli_kit.h"

#define APP .lock = "my/app", .unit = "dlock-hold@my-app.service"

/* A letter for each waiter: h is a hold, i an unhealthy one, f one whose check fails, and the others are none. */
static bool has_successor(const char *letters, bool healthy)
{
        struct dlock_row rows[8];
        struct dlock_answer queue = { .outcome = DLOCK_YES, .rows = rows };
        char unhealthy[CLIENT_ID_BYTES];

        client_id_of_hold(true, unhealthy);
        for (; *letters; letters++) {
                struct dlock_row *row = &rows[queue.count++];

                *row = (struct dlock_row){ APP, .owner = strchr("if", *letters) ? unhealthy : "1", .user = "uid:1000\0",
                                           .host_verified = true };
                /* libdlock keeps the state of a row behind its user. */
                if (*letters == 'f')
                        row->user = "uid:1000\0starting; check=fails";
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

FIXTURE(cli_begin, cli_finish)

TEST(a_service_goes_only_to_a_hold_that_is_next)
{
        static const struct {
                const char *queue;
                bool if_drained, if_unhealthy;
        } cases[] = {
                { "", false, false },   { "h", true, true },   { "hc", true, true },   { "s", true, true },
                { "i", true, false },   { "iih", true, true }, { "ich", true, false }, { "ch", false, false },
                { "?h", false, false }, { "t", false, false }, { "p", false, false },  { "r", false, false },
                { "f", false, false },  { "fi", true, false },
        };

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                ck_assert_msg(has_successor(cases[i].queue, false) == cases[i].if_drained, "%s", cases[i].queue);
                ck_assert_msg(has_successor(cases[i].queue, true) == cases[i].if_unhealthy, "ill: %s", cases[i].queue);
        }
}

TEST(an_answer_is_stale_before_a_hold_would_stop_its_service)
{
        const struct dlock_row row = { .ttl_ms = 60000 };

        ck_assert(!services_is_stale(&(struct dlock_answer){ .leader_age_ms = 2999 }));
        ck_assert(services_is_stale(&(struct dlock_answer){ .leader_age_ms = 3000 }));
        ck_assert(services_is_stale(&(struct dlock_answer){ .leader_age_ms = -1 }));
        ck_assert(!services_is_stale(&(struct dlock_answer){ .leader_age_ms = 17999, .rows = &row, .count = 1 }));
}

TEST(a_mark_is_the_first_line_of_a_regular_file)
{
        char directory[] = "/tmp/dlock-marks-XXXXXX";
        const char *path;
        struct mark mark;
        FILE *file;

        ck_assert(mkdtemp(directory) && setenv("DLOCK_CONFIG_DIR", directory, 1) == 0);
        ck_assert(!mark_is_drained(&mark));
        path = mark_drained_path();
        ck_assert_int_eq(mkfifo(path, 0600), 0);
        ck_assert(!mark_is_drained(&mark) && unlink(path) == 0);
        file = fopen(path, "we");
        ck_assert(file && fputs("new disk\nREADY=1\n", file) >= 0 && fclose(file) == 0);
        ck_assert(mark_is_drained(&mark));
        ck_assert_str_eq(mark.reason, "new disk");
        ck_assert(unlink(path) == 0 && rmdir(directory) == 0 && unsetenv("DLOCK_CONFIG_DIR") == 0);
}

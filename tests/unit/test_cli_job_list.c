/* dlockctl jobs, with times and results that real runs would need days for. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "dlockctl/jobs/jobs.h"
#include "unit/cli_kit.h"

#define DAY_MS UINT64_C(86400000)

/* It is expected each day, and has had no success for 50 hours. */
#define CERTIFICATES(unit)                                                                              \
        "job\tcertificates\t" unit "\t\tonce-per\t190000000\t86400000\t10000000\t1699820041000\t1\t0\t0\t0\t0\n" \
        "run\t48211\t1700000000000\t8000\texited\t1\tweb1\tuid:0\n"                                     \
        "run\t47000\t1699910000000\t0\tgone\t0\tweb2\tuid:0\n"                                          \
        "run\t46500\t1699900000000\t730000\tstopped\t0\tweb2\tuid:0\n"                                  \
        "run\t46018\t1699820000000\t41000\texited\t0\tweb3\tuid:0\n"

FIXTURE(cli_begin, cli_finish)

TEST(job_shows_its_runs_and_where_its_output_is)
{
        cli_run("jobs --check certificates", TO(JOBS, YES, .text = CERTIFICATES("certificates.service")));
        cli_said(1, "RUN    STARTED              ON    TOOK    RESULT\n"
                    "48211  2023-11-14 22:13:20  web1  8 s     failed, status 1\n"
                    "47000  2023-11-13 21:13:20  web2  -       lost\n"
                    "46500  2023-11-13 18:26:40  web2  12 min  stopped\n"
                    "46018  2023-11-12 20:13:20  web3  41 s    ok\n"
                    "Late: no success for 2 days, expected every day\n"
                    "Output: on web1, journalctl -u certificates.service --since '2023-11-14 22:13:20'\n"
                    "Repeat: dlockctl reset-period certificates, then start it on any host\n");
        cli_run("jobs certificates", TO(JOBS, YES, .text = CERTIFICATES("cron.service")));
        cli_printed(0, "Output: on web1, in the mail from cron");
        cli_run("jobs", TO(JOBS, YES, .text = CERTIFICATES("")));
        cli_printed(0, "certificates  2023-11-14 22:13  web1  8 s   failed, status 1; late\n");
}

TEST(times_are_told_as_people_say_them)
{
        char text[JOBS_WORDS_SIZE];
        uint64_t today_ms;
        bool is_right;

        ck_assert_int_eq(setenv("TZ", "UTC0", 1), 0);
        tzset();
        /* Midnight may come in between. */
        do {
                today_ms = clock_wall_ms() / DAY_MS * DAY_MS;
                is_right = strcmp(jobs_when(today_ms, text), "today 00:00") == 0 &&
                           strcmp(jobs_when(today_ms - 1, text), "yesterday 23:59") == 0 &&
                           strstr(jobs_when(today_ms - 6 * DAY_MS, text), "day 00:00") &&
                           *jobs_when(today_ms - 7 * DAY_MS, text) == '2';
        } while (clock_wall_ms() >= today_ms + DAY_MS);
        ck_assert_msg(is_right, "%s", text);
        ck_assert_str_eq(jobs_span(DAY_MS + DAY_MS / 8, text), "27 hours");
        ck_assert_str_eq(jobs_interval(DAY_MS / 4, text), "6 hours");
        ck_assert_str_eq(jobs_interval(90000, text), "90 s");
}

/* How dlockctl jobs words times. cli/jobs.txt has what it prints. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/os/clock.h"
#include "dlockctl/jobs/jobs.h"
#include "unit/suite.h"

#define DAY_MS UINT64_C(86400000)

TEST(times_are_told_as_people_say_them)
{
        uint64_t today_ms;
        bool is_right;

        ck_assert_int_eq(setenv("TZ", "UTC0", 1), 0);
        tzset();
        /* Midnight may come in between. */
        do {
                today_ms = clock_wall_ms() / DAY_MS * DAY_MS;
                is_right = strcmp(jobs_when(today_ms), "today 00:00") == 0 &&
                           strcmp(jobs_when(today_ms - 1), "yesterday 23:59") == 0 &&
                           strstr(jobs_when(today_ms - 6 * DAY_MS), "day 00:00") &&
                           *jobs_when(today_ms - 7 * DAY_MS) == '2';
        } while (clock_wall_ms() >= today_ms + DAY_MS);
        ck_assert(is_right);
        ck_assert_str_eq(jobs_span(DAY_MS + DAY_MS / 8), "27 hours");
        ck_assert_str_eq(jobs_interval(DAY_MS / 4), "6 hours");
        ck_assert_str_eq(jobs_interval(90000), "90 s");
}

/* Schedules as in crontab(5), and their due times. */
#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "format/calendar.h"
#include "unit/suite.h"

/* Zones as rules, so that the tests need no tzdata. */
#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define HAVANA "CST5CDT,M3.2.0/0,M11.1.0/1"
#define LORD_HOWE "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"
#define INDIA "IST-5:30"

static struct calendar parse(const char *text, const char *zone)
{
        char problem[CALENDAR_PROBLEM_BYTES] = "";
        struct calendar calendar;

        ck_assert_msg(calendar_parse(text, &calendar, problem), "%s: %s", text, problem);
        calendar.zone = zone;
        return calendar;
}

static int64_t utc(const char *text)
{
        struct tm parts = { .tm_sec = 0 };

        ck_assert_ptr_nonnull(strptime(text, "%Y-%m-%d %H:%M", &parts));
        return timegm(&parts);
}

static const struct {
        const char *schedule, *zone, *from_utc, *due_times;
} series[] = {
        { "30 2 * * *", BERLIN, "2027-01-05 01:30", "Wed 2027-01-06 02:30 CET, Thu 2027-01-07 02:30 CET" },
        { "30 2 * * *", BERLIN, "2027-03-27 12:00", "Sun 2027-03-28 03:00 CEST, Mon 2027-03-29 02:30 CEST" },
        { "30 2 * * *", BERLIN, "2027-10-30 12:00", "Sun 2027-10-31 02:30 CEST, Mon 2027-11-01 02:30 CET" },
        { "0,30 2,3 * * *", BERLIN, "2027-03-27 12:00", "Sun 2027-03-28 03:00 CEST, Sun 2027-03-28 03:30 CEST" },
        { "30 * * * *", BERLIN, "2027-03-28 00:00", "Sun 2027-03-28 01:30 CET, Sun 2027-03-28 03:30 CEST" },
        { "30 * * * *", BERLIN, "2027-10-31 00:00", "Sun 2027-10-31 02:30 CEST, Sun 2027-10-31 02:30 CET" },
        { "*/60 2 * * *", BERLIN, "2027-03-27 12:00", "Mon 2027-03-29 02:00 CEST, Tue 2027-03-30 02:00 CEST" },
        { "@daily", HAVANA, "2027-03-13 12:00", "Sun 2027-03-14 01:00 CDT, Mon 2027-03-15 00:00 CDT" },
        { "@weekly", HAVANA, "2027-11-01 12:00", "Sun 2027-11-07 00:00 CDT, Sun 2027-11-14 00:00 CST" },
        { "15 2 * * *", LORD_HOWE, "2027-10-02 00:00", "Sun 2027-10-03 02:30 +11, Mon 2027-10-04 02:15 +11" },
        { "0 9 * * Mon-FRI", INDIA, "2027-01-08 00:00", "Fri 2027-01-08 09:00 IST, Mon 2027-01-11 09:00 IST" },
        { "0 0 13 * fri", "UTC0", "2027-01-09 00:00", "Wed 2027-01-13 00:00 UTC, Fri 2027-01-15 00:00 UTC" },
        { "0 0 */2 * 7", "UTC0", "2027-01-01 00:00", "Sun 2027-01-03 00:00 UTC, Sun 2027-01-17 00:00 UTC" },
        { "0 0 29 feb */7", "UTC0", "2060-03-01 00:00", "Sun 2088-02-29 00:00 UTC, Sun 2128-02-29 00:00 UTC" },
        { "05 1-23/12 1 jan,7 *", "UTC0", "2027-01-01 02:00", "Fri 2027-01-01 13:05 UTC, Thu 2027-07-01 01:05 UTC" },
        { "@hourly", "UTC0", "2027-01-01 00:00", "Fri 2027-01-01 01:00 UTC, Fri 2027-01-01 02:00 UTC" },
        { "@monthly", "UTC0", "2027-01-01 00:00", "Mon 2027-02-01 00:00 UTC, Mon 2027-03-01 00:00 UTC" },
        { "@yearly", "UTC0", "2027-01-01 00:00", "Sat 2028-01-01 00:00 UTC, Mon 2029-01-01 00:00 UTC" },
};

TEST_LOOP(due_times_follow_debians_cron_forward_and_backward, 0, ARRAY_SIZE(series))
{
        struct calendar calendar = parse(series[_i].schedule, series[_i].zone);
        int64_t first = calendar_next(&calendar, utc(series[_i].from_utc)), second = calendar_next(&calendar, first);
        char text[128] = "", buffer[48];

        text_add(text, sizeof(text), "%s, ", calendar_format(&calendar, first, buffer));
        text_add(text, sizeof(text), "%s", calendar_format(&calendar, second, buffer));
        ck_assert_str_eq(text, series[_i].due_times);
        ck_assert_int_eq(calendar_latest(&calendar, second + 59), second);
        ck_assert_int_eq(calendar_latest(&calendar, second - 1), first);
}

static const struct {
        const char *schedule;
        int count;
} years[] = {
        { "45 2 * * *", 365 },         { "45 * * * *", 365 * 24 },
        { "45 0-23 * * *", 365 * 24 }, { "0 0-23 * * *", 365 * 24 - 1 },
        { "0 4 * * 6,0", 104 },        { "0 4 31 * *", 7 },
};

TEST_LOOP(a_year_has_the_due_times_that_one_can_count, 0, ARRAY_SIZE(years))
{
        struct calendar calendar = parse(years[_i].schedule, BERLIN);
        int64_t at = utc("2026-12-31 22:59"), end = utc("2027-12-31 23:00");
        int count = 0;

        while ((at = calendar_next(&calendar, at)) < end)
                count++;
        ck_assert_int_eq(count, years[_i].count);
}

static const char *const refusals[][2] = {
        { "60 2 * * *", "invalid minute \"60\": expected 0 to 59" },
        { "30 24 * * *", "invalid hour \"24\": expected 0 to 23" },
        { "30 2 0 * *", "invalid day of month \"0\": expected 1 to 31" },
        { "30 2 * mon *", "invalid month \"mon\": expected 1 to 12, or jan to dec" },
        { "30 2 * * 1,8", "invalid day of week \"1,8\": expected 0 to 7, or sun to sat" },
        { "30 2 * * sat-sun", "invalid day of week \"sat-sun\": expected a range that rises; Sunday is 0 or 7" },
        { "0 22-6 * * *", "invalid hour \"22-6\": expected a range that rises" },
        { "5/10 * * * *", "invalid minute \"5/10\": expected * or a range before the step" },
        { "*/0 * * * *", "invalid minute \"*/0\": expected a step of 1 or more" },
        { "1,,2 * * * *", "invalid minute \"1,,2\": expected 0 to 59" },
        { "*-5 * * * *", "invalid minute \"*-5\": expected 0 to 59" },
        { "0 0 * * 1\n\033", "invalid day of week \"1??\": expected 0 to 7, or sun to sat" },
        { "", "the minute is missing: expected five fields in quotes, such as '30 2 * * *'" },
        { "30 2 * *", "the day of week is missing: expected five fields in quotes, such as '30 2 * * *'" },
        { "30 2 * * * root", "\"root\" follows the day of week: expected five fields" },
        { "@reboot", "\"@reboot\" has no due times: expected @hourly, @daily, @weekly, @monthly or @yearly" },
        { "0 0 30 2 *", "it never matches: expected a day of month that exists in that month" },
};

TEST_LOOP(a_wrong_schedule_is_refused_with_the_name_of_its_field, 0, ARRAY_SIZE(refusals))
{
        char problem[CALENDAR_PROBLEM_BYTES];
        struct calendar calendar;

        ck_assert(!calendar_parse(refusals[_i][0], &calendar, problem));
        ck_assert_str_eq(problem, refusals[_i][1]);
}

TEST(spaces_do_not_make_another_schedule)
{
        struct calendar calendar = parse(" 30  2\t* * * ", NULL);

        ck_assert_str_eq(calendar.text, "30 2 * * *");
}

TEST(the_variable_tz_is_ignored_and_kept)
{
        struct calendar calendar = parse("30 2 * * *", NULL);
        int64_t now = utc("2027-01-01 00:00"), due;

        ck_assert_int_eq(unsetenv("TZ"), 0);
        due = calendar_next(&calendar, now);
        ck_assert_int_eq(setenv("TZ", "XYZ-3:17", 1), 0);
        ck_assert_int_eq(calendar_next(&calendar, now), due);
        ck_assert_str_eq(getenv("TZ"), "XYZ-3:17");
}

TEST(minutes_in_utc_cover_all_seasons)
{
        struct calendar berlin = parse("10 2 * * *", BERLIN), india = parse("10 2 * * *", INDIA);
        struct calendar island = parse("10 2 * * *", LORD_HOWE);
        int64_t now = utc("2027-01-01 00:00");

        ck_assert_uint_eq(calendar_utc_minutes(&berlin, now), UINT64_C(1) << 10 | 1);
        ck_assert_uint_eq(calendar_utc_minutes(&india, now), UINT64_C(1) << 40);
        ck_assert_uint_eq(calendar_utc_minutes(&island, now), UINT64_C(1) << 10 | UINT64_C(1) << 40 | 1 << 30);
}

TEST(minutes_in_utc_have_the_jump_only_if_it_makes_a_time_due)
{
        struct calendar rare = parse("45 2 29 3 *", BERLIN), later = parse("45 3 * * *", BERLIN);
        struct calendar hourly = parse("45 * * * *", BERLIN);

        for (int64_t now = utc("2027-01-01 00:00"); now < utc("2028-01-01 00:00"); now += 1000003) {
                ck_assert_uint_eq(calendar_utc_minutes(&rare, now), UINT64_C(1) << 45 | 1);
                ck_assert_uint_eq(calendar_utc_minutes(&later, now), UINT64_C(1) << 45);
                ck_assert_uint_eq(calendar_utc_minutes(&hourly, now), UINT64_C(1) << 45);
        }
}

/* The settings and texts of dlock-reboot. */
#include "unit/suite.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/child.h"
#include "base/phrase.h"
#include "reboot/health.h"
#include "reboot/record.h"
#include "reboot/settings.h"

static struct settings settings;
static char error[SETTINGS_ERROR_BYTES];

static int load(const char *text)
{
        char path[] = "/tmp/reboot-XXXXXX";
        int fd = mkstemp(path), r;

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
        ck_assert_int_eq(close(fd), 0);
        r = reboot_settings_load(path, &settings, error);
        ck_assert_int_eq(unlink(path), 0);
        return r;
}

TEST(shipped_settings_are_the_defaults)
{
        struct settings defaults;

        ck_assert_int_eq(reboot_settings_load("/nonexistent/reboot.ini", &defaults, error), 0);
        ck_assert_int_eq(reboot_settings_load("etc/reboot.ini", &settings, error), 0);
        ck_assert_str_eq(settings.lock, "reboot");
        ck_assert_str_eq(defaults.lock, "reboot");
        ck_assert_uint_eq(settings.hosts, 1);
        ck_assert_uint_eq(defaults.hosts, 1);
        ck_assert_str_eq(window_describe(&settings.window), "");
        ck_assert_str_eq(window_describe(&defaults.window), "");
        ck_assert_uint_eq(settings.patience_ms, 1800000);
        ck_assert_uint_eq(defaults.patience_ms, 1800000);
}

enum day { SUNDAY, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY };

static bool is_open(enum day day, int minute)
{
        const struct tm local = { .tm_wday = (int)day, .tm_hour = minute / 60, .tm_min = minute % 60 };

        return window_is_open_at(&settings.window, &local);
}

TEST(window_has_its_begin_and_not_its_end)
{
        ck_assert_int_eq(load("[reboot]\nwindow = 02:00-05:30\nhosts = 3\n"), 0);
        ck_assert_uint_eq(settings.hosts, 3);
        ck_assert(!is_open(MONDAY, 119));
        ck_assert(is_open(MONDAY, 120));
        ck_assert(is_open(MONDAY, 329));
        ck_assert(!is_open(MONDAY, 330));
}

TEST(window_goes_over_midnight)
{
        ck_assert_int_eq(load("[reboot]\nwindow = 23:00-01:00\n"), 0);
        ck_assert(is_open(MONDAY, 23 * 60));
        ck_assert(is_open(MONDAY, 0));
        ck_assert(!is_open(MONDAY, 60));
        ck_assert(!is_open(MONDAY, 12 * 60));
}

TEST(window_opens_only_on_its_days)
{
        ck_assert_int_eq(load("[reboot]\nwindow = wed,Fri-MON 04:00-06:00\n"), 0);
        for (enum day day = SUNDAY; day <= SATURDAY; day++) {
                ck_assert_int_eq(is_open(day, 5 * 60), day != TUESDAY && day != THURSDAY);
                ck_assert(!is_open(day, 3 * 60) && !is_open(day, 6 * 60));
        }
        ck_assert_str_eq(window_describe_begin(&settings.window), "Mon,Wed,Fri,Sat,Sun 04:00");
        ck_assert_str_eq(window_describe(&settings.window), ", on Mon,Wed,Fri,Sat,Sun, between 04:00 and 06:00");
}

TEST(window_over_midnight_belongs_to_its_first_day)
{
        ck_assert_int_eq(load("[reboot]\nwindow = Sat 23:00-01:00\n"), 0);
        ck_assert(is_open(SATURDAY, 23 * 60) && is_open(SUNDAY, 59));
        ck_assert(!is_open(SATURDAY, 59) && !is_open(SUNDAY, 60) && !is_open(SUNDAY, 23 * 60));
}

TEST(window_without_times_lasts_whole_days)
{
        ck_assert_int_eq(load("[reboot]\nwindow = Sat,Sun\n"), 0);
        ck_assert(is_open(SATURDAY, 0) && is_open(SUNDAY, 24 * 60 - 1));
        ck_assert(!is_open(FRIDAY, 24 * 60 - 1) && !is_open(MONDAY, 0));
        ck_assert_str_eq(window_describe(&settings.window), ", on Sat,Sun");

        ck_assert_int_eq(load("[reboot]\nwindow = any\n"), 0);
        ck_assert(is_open(FRIDAY, 24 * 60 - 1) && is_open(MONDAY, 0));
}

TEST(wrong_settings_are_refused)
{
        static const char *const wrong[] = { "window = 2:00-5:00",
                                             "window = 24:00-05:00",
                                             "window = 02:60-05:00",
                                             "window = 02:00",
                                             "window = 02:00-02:00",
                                             "window = 02:00-05:00x",
                                             "window = Sunday",
                                             "window = Sat,",
                                             "window = Sat-",
                                             "window = Sat Sun",
                                             "window = Sat04:00-06:00",
                                             "window = Sat 04:00",
                                             "window = 04:00-06:00 Sat",
                                             "hosts = 0",
                                             "hosts = 4097",
                                             "hosts = two",
                                             "patience = 0",
                                             "patience = soon",
                                             "lock =",
                                             "host = 1" };
        char text[128];

        for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
                (void)snprintf(text, sizeof(text), "[reboot]\n%s\n", wrong[i]);
                ck_assert_msg(load(text) == -EINVAL, "%s is accepted", wrong[i]);
                ck_assert_msg(strstr(error, ":2: ") && strstr(error, "expected "), "%s", error);
        }
}

static int run(const char *line, int limit_ms, char last[CHILD_LINE_BYTES])
{
        return child_run((const char *const[]){ "sh", "-c", line, NULL }, limit_ms, last);
}

TEST(command_is_known_by_its_status_and_last_line)
{
        char last[CHILD_LINE_BYTES];

        ck_assert_int_eq(run("echo one; echo two >&2; echo; exit 3", 60000, last), 3);
        ck_assert_str_eq(last, "two");
        ck_assert_int_eq(run("printf %01000d 7", 60000, last), 0);
        ck_assert_uint_eq(strlen(last), CHILD_LINE_BYTES - 1);
        ck_assert_int_eq(run("kill -KILL $$", 60000, last), -ECANCELED);
        ck_assert_str_eq(last, "");
        ck_assert_int_eq(child_run((const char *const[]){ "/nonexistent/command", NULL }, 60000, last), -ENOENT);
}

TEST(command_that_does_not_end_is_killed_with_its_children)
{
        char last[CHILD_LINE_BYTES], line[CHILD_LINE_BYTES + 64];

        ck_assert_int_eq(run("sleep 1000 & echo $!; wait", 500, last), -ETIMEDOUT);
        (void)snprintf(line, sizeof(line), "while kill -0 %s; do sleep 0.01; done 2>/dev/null", last);
        ck_assert_int_eq(run(line, 60000, last), 0);
        ck_assert_int_eq(run("yes", 500, last), -ETIMEDOUT);
        ck_assert_str_eq(last, "y");
}

TEST(command_does_not_wait_for_what_it_leaves_behind)
{
        char last[CHILD_LINE_BYTES], line[CHILD_LINE_BYTES + 64];

        ck_assert_int_eq(run("sleep 1000 & echo $!", 60000, last), 0);
        (void)snprintf(line, sizeof(line), "kill %s", last);
        ck_assert_int_eq(run(line, 60000, last), 0);
}

TEST(a_need_that_comes_back_late_in_each_boot_gets_five_reboots)
{
        struct record record = { .token = 0 };
        uint64_t now = 1000000;

        for (int i = 0; i < 5; i++, now += 600) {
                ck_assert_uint_eq(record_futile_reboots(&record, now), 0);
                record = record_add_reboot(record, now, now);
                record.in_a_row = 0;
        }
        ck_assert_uint_eq(record_futile_reboots(&record, now), 5);
}

TEST(a_need_after_an_hour_begins_a_new_row)
{
        struct record record = { .time = 1000000, .in_a_row = 2, .lately = 2 };

        ck_assert_uint_eq(record_futile_reboots(&record, 1003599), 2);
        ck_assert_uint_eq(record_futile_reboots(&record, 1003600), 0);
        record = record_add_reboot(record, 1003600, 1003610);
        ck_assert_uint_eq(record_futile_reboots(&record, 1003620), 0);
}

/* Debian's dpkg-query reads a database with one package in this state. "": the host need not wait. */
static const char *wait_for_package(const char *state)
{
        char directory[] = "/tmp/dpkg-XXXXXX";
        const char *path = phrase("%s/status", mkdtemp(directory)), *reason;
        FILE *file = fopen(path, "we");

        ck_assert_ptr_nonnull(file);
        (void)fprintf(file, "Package: kernel\nVersion: 1\nArchitecture: all\nStatus: install ok %s\n", state);
        ck_assert_int_eq(fclose(file), 0);
        ck_assert_int_eq(setenv("DPKG_ADMINDIR", directory, 1), 0);
        reason = reboot_find_unfinished_package();
        (void)unlink(path);
        (void)rmdir(directory);
        return reason ? reason : "";
}

TEST(a_host_waits_unless_dpkg_has_finished_each_package)
{
        static const char *const states[] = { "half-installed", "unpacked", "half-configured",
                                              "triggers-pending\nTriggers-Pending: initrd" };
        PHRASE_SCOPE;

        if (access("/usr/bin/dpkg-query", X_OK) < 0)
                SKIP("this system has no dpkg");
        for (size_t i = 0; i < ARRAY_SIZE(states); i++)
                ck_assert_ptr_nonnull(strstr(wait_for_package(states[i]), "unfinished package kernel:"));
        ck_assert_ptr_nonnull(strstr(wait_for_package("damaged"), "cannot list the packages"));
        ck_assert_str_eq(wait_for_package("installed"), "");
        ck_assert_str_eq(wait_for_package("config-files"), "");
}

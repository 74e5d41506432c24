/* The command of a check, and what it does not get (V7). */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/floating.h"
#include "format/service_state.h"
#include "service/supervisor/check.h"
#include "service/supervisor/check_log.h"
#include "service/record.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

static struct check_result last_result;

static const char *run_as(const char *user, const char *command, uint64_t limit_ms)
{
        struct check check;

        check_start(&check, command, limit_ms, &(struct check_user){ user, "", "" });
        while (!check_finish(&check, &last_result))
                (void)poll(&(struct pollfd){ .fd = check.result_fd, .events = POLLIN }, 1, 100);
        return last_result.text;
}

static const char *run_check(const char *command)
{
        return run_as("nobody", command, 60000);
}

/* L46 */
TEST(a_waiting_job_hastens_only_a_passing_check_and_gets_the_time_of_its_start)
{
        const struct check_settings settings = { .target = CHECK_SERVICE, .every_ms = 600000 };
        struct check_log log = { 0 };

        ck_assert(check_log_begin_if_due(&log, 5000));
        check_log_add_for_service(&log, &settings, "", /* up_at_ms= */ 1, /* now_ms= */ 7000);
        ck_assert(!check_log_begin_if_due(&log, 8000));
        check_log_hasten(&log);
        ck_assert(check_log_begin_if_due(&log, 8000));
        ck_assert_uint_eq(log.good_at_ms, 5000);

        check_log_add_for_service(&log, &settings, "it is a replica", /* up_at_ms= */ 1, /* now_ms= */ 8100);
        check_log_hasten(&log);
        ck_assert(!check_log_begin_if_due(&log, 60000));
        ck_assert_uint_eq(log.good_at_ms, 5000);
}

/* V13 */
TEST(the_supervisor_would_kill_only_the_daemons_of_a_record)
{
        char path[] = "/tmp/dlock-record-XXXXXX", cgroup[PATH_MAX];
        _cleanup_close_ int fd = mkstemp(path);
        _cleanup_fclose_ FILE *record = NULL;
        uint64_t deadline_ms;

        (void)dprintf(fd,
                      "a /lock\nclient 7 9900 500 7\napp.target -\nall.service /\ndlock-address@a.service /address\n"
                      "route.service /route +by-command +no-daemon\napp.service /app +by-command\n");
        record = record_open(path, &deadline_ms);
        ck_assert(unlink(path) == 0 && record && deadline_ms == 9900);
        ck_assert(record_next_daemon(record, cgroup));
        ck_assert_str_eq(cgroup, "/app");
        ck_assert(!record_next_daemon(record, cgroup));
        ck_assert(!record_open(path, &deadline_ms) && deadline_ms == 0);
}

void systemd_retry(struct systemd *systemd)
{
        systemd->error = 0;
}

/* V13 */
TEST(the_kill_at_the_deadline_needs_no_answer_of_systemd_unless_the_record_may_be_old)
{
        char path[] = "/tmp/dlock-record-XXXXXX";
        _cleanup_close_ int fd = mkstemp(path);
        struct record_watch watch = { .path = path, .hold = "dlock-hold@a.service" };
        struct systemd systemd = { .error = 0 };
        _cleanup_fclose_ FILE *record = NULL;

        fake_silence(watch.hold, "Service.MainPID", true);
        (void)dprintf(fd, "a\nclient 7 99999999999999 500 7\n");
        ck_assert(!record_open_expired(&watch, &systemd));
        ck_assert(ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0);
        (void)dprintf(fd, "a\nclient 7 900 500 7\n");
        record = record_open_expired(&watch, &systemd);
        ck_assert(record && systemd.error == 0);
        watch.doubted_ms = 900;
        ck_assert(!record_open_expired(&watch, &systemd) && systemd.error != 0);
        ck_assert_int_eq(unlink(path), 0);
}

/* V14 */
TEST(the_gate_is_open_only_with_its_link_and_the_record)
{
        char path[] = "/tmp/dlock-record-XXXXXX", gate[PATH_MAX];

        ck_assert_int_eq(close(mkstemp(path)), 0);
        (void)snprintf(gate, sizeof(gate), "%s.gate", path);
        ck_assert(!record_has_gate(path, gate));
        ck_assert(symlink(path, gate) == 0 && record_has_gate(path, gate));
        ck_assert(unlink(path) == 0 && !record_has_gate(path, gate));
        ck_assert_int_eq(unlink(gate), 0);
}

TEST(a_check_that_lacks_a_permission_names_its_user)
{
        ck_assert_str_eq(run_check("echo 'check.sh: Permission denied'; exit 126"),
                         "the check exited with 126 as the user nobody: check.sh: Permission denied");
}

TEST(a_failure_has_the_last_line_without_control_characters)
{
        ck_assert_str_eq(run_check("echo passed"), "");
        ck_assert_str_eq(run_check("printf 'first\\nbad \\033[2J\\n'; exit 7"), "the check exited with 7: bad ?[2J");
        ck_assert_str_eq(run_check("kill -KILL $PPID"), "the check was killed");
        ck_assert_str_eq(run_as("nobody", "sleep 60", 100), "the check timed out");
}

static const char *describe_for_all(const char *command)
{
        (void)run_check(command);
        return check_describe_for_all(&last_result, "dlock-check@db");
}

/* V29 */
TEST(other_users_get_the_status_of_a_check_but_not_its_output)
{
        ck_assert_str_eq(describe_for_all("echo postgres://shop:secret@db >&2; exit 200"),
                         "the check exited with 200: see \"journalctl -u dlock-check@db\"");
        ck_assert_str_eq(describe_for_all("echo secret: Permission denied; exit 1"),
                         "the check exited with 1: see \"journalctl -u dlock-check@db\"");
        ck_assert_str_eq(describe_for_all("exit 3"), "the check exited with 3");
        ck_assert_str_eq(describe_for_all("echo secret"), "");
}

/* V29 */
TEST(the_command_of_a_check_is_no_argument_of_its_shell)
{
        ck_assert_str_eq(run_check("PASSWORD=secret; ! grep -q $PASSWORD /proc/$$/cmdline"), "");
}

TEST(a_check_has_no_descriptor_of_the_supervisor)
{
        ck_assert_int_eq(dup2(STDERR_FILENO, 9), 9);
        ck_assert_str_eq(run_check("test ! -e /proc/$$/fd/9 -a ! -e /proc/$$/fd/3"), "");
}

TEST(a_check_has_no_capability_and_is_root_only_if_its_unit_says_so)
{
        static const char none[] =
                "grep -q '^CapPrm:.0*$' /proc/self/status && grep -q '^NoNewPrivs:.1' /proc/self/status";

        ck_assert_str_eq(run_check("test $(id -u) != 0 && ! id -G | grep -qw 0"), "");
        ck_assert_str_eq(run_check(none), "");
        ck_assert_str_eq(run_as("root", none, 60000), "");
}

TEST(a_check_of_an_unknown_user_fails)
{
        if (geteuid() != 0)
                SKIP("it needs root");
        ck_assert_ptr_nonnull(strstr(run_as("no-such-user", "true", 60000), "cannot run as the user"));
}

TEST(a_state_is_cut_between_characters_and_keeps_its_phase)
{
        struct service_state state = { .phase = SERVICE_FAILING, .addresses = "none" }, read;
        char text[SERVICE_STATE_BYTES];

        for (size_t i = 0; i + 2 < sizeof(state.reason); i += 2)
                memcpy(state.reason + i, "\xc3\xa4", 2);
        service_state_parse(service_state_format(&state, text), &read);
        ck_assert(read.phase == SERVICE_FAILING && strcmp(read.addresses, "none") == 0);
        ck_assert(strlen(read.reason) > 100 && strlen(read.reason) % 2 == 0);
        service_state_parse("running late", &read);
        ck_assert_int_eq(read.phase, SERVICE_UNKNOWN);
}

TEST(a_long_unit_is_named_whole_as_the_reason_of_a_wait)
{
        static const char fsck[] =
                "systemd-fsck@dev-disk-by\\x2duuid-0a1b2c3d\\x2d0a1b\\x2d2c3d\\x2d4e5f\\x2d0a1b2c3d4e5f.service";
        struct service_state state = { .phase = SERVICE_STARTING, .addresses = "192.168.100.200" }, read;
        char text[SERVICE_STATE_BYTES];

        service_state_await(&state, fsck);
        service_state_parse(service_state_format(&state, text), &read);
        ck_assert_str_eq(read.reason, state.reason);
}

static const char *format_addresses(const char *list, char text[SERVICE_ADDRESSES_BYTES])
{
        struct floating all[FLOATING_MAX];

        floating_format_all(all, floating_parse_all(list, all), text, SERVICE_ADDRESSES_BYTES);
        return text;
}

TEST(equal_sets_of_addresses_have_equal_texts)
{
        static const char many[] = "2001:db8:1:2:3:4:5:1 2001:db8:1:2:3:4:5:2 2001:db8:1:2:3:4:5:3 2001:db8:1:2:3:4:5:";
        char one[SERVICE_ADDRESSES_BYTES], two[SERVICE_ADDRESSES_BYTES], list[256];

        ck_assert_str_eq(format_addresses("2001:DB8:0::1 10.0.0.9/24", one), "10.0.0.9,2001:db8::1");
        ck_assert_str_eq(format_addresses("", one), "none");
        (void)snprintf(list, sizeof(list), "%s4", many);
        (void)format_addresses(list, one);
        (void)snprintf(list, sizeof(list), "%s5", many);
        ck_assert_str_ne(format_addresses(list, two), one);
}

TEST_LOOP(a_long_state_has_its_time_of_the_next_try_whole_or_not_at_all, 1, 64)
{
        struct service_state state = { .phase = SERVICE_FAILING,
                                       .start = START_PROLONGED,
                                       .addresses = "192.0.2.100,2001:db8::100",
                                       .crashes = 1,
                                       .crashing_since_ms = 1800000000000,
                                       .retry_wall_s = 1800000000 };
        char unit[64] = "", text[SERVICE_STATE_BYTES];

        memset(unit, 'u', (size_t)_i);
        service_state_set_fault(&state, FAULT_OUTSIDE, unit);
        (void)service_state_format(&state, text);
        ck_assert_msg(!strstr(text, "retry=") || strstr(text, "retry=1800000000"), "%s", text);
}

/* test_bus_direct.c - the calls of dlock-shutdown, with the real libsystemd. A child process plays systemd's socket. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/phrase.h"
#include "bus/bus.h"
#include "bus/systemd.h"
#include "unit/suite.h"

#define MANAGER BUS_SYSTEMD ".Manager"
#define PATIENCE_MS 30000
#define STOP_JOB 7
#define ENDED_JOB 8
#define FORBIDDEN_JOB 9

static struct systemd systemd;
static pid_t server;

static int answer_with_jobs(sd_bus_message *call)
{
        return sd_bus_reply_method_return(call, "a(usssoo)", 2, STOP_JOB, "shop.service", "stop", "running", "/j", "/u",
                                          1, "shutdown.target", "start", "waiting", "/j", "/u");
}

static int answer_with_jobs_behind(sd_bus_message *call)
{
        uint32_t job = 0;

        (void)sd_bus_message_read(call, "u", &job);
        if (job == STOP_JOB)
                return answer_with_jobs(call);
        if (job == ENDED_JOB)
                return sd_bus_reply_method_errorf(call, BUS_SYSTEMD ".NoSuchJob", "ended");
        return sd_bus_reply_method_errno(call, EACCES, nullptr);
}

/* Only shop.service takes orders. */
static int answer_order(sd_bus_message *call, const char *signature, const char *second_word)
{
        const char *unit, *word;

        if (!sd_bus_message_has_signature(call, signature) || sd_bus_message_read(call, "ss", &unit, &word) < 0)
                return -EINVAL;
        if (strcmp(word, second_word) != 0)
                return -EINVAL;
        return strcmp(unit, "shop.service") == 0 ? sd_bus_reply_method_return(call, "") : -EACCES;
}

/* As systemd does, it sends signals that nobody has asked for. */
static int answer(sd_bus_message *call, _unused_ void *data, _unused_ sd_bus_error *error)
{
        (void)sd_bus_emit_signal(sd_bus_message_get_bus(call), "/", MANAGER, "Reloading", "b", 0);
        if (sd_bus_message_is_method_call(call, MANAGER, "ListJobs") ||
            sd_bus_message_is_method_call(call, MANAGER, "GetJobBefore"))
                return answer_with_jobs(call);
        if (sd_bus_message_is_method_call(call, MANAGER, "GetJobAfter"))
                return answer_with_jobs_behind(call);
        if (sd_bus_message_is_method_call(call, MANAGER, "GetUnitProcesses"))
                return sd_bus_reply_method_return(call, "a(sus)", 2, "/shop", 40, "sh save", "/shop", 41, "sleep 60");
        if (sd_bus_message_is_method_call(call, MANAGER, "KillUnit"))
                return answer_order(call, "ssi", "main");
        if (sd_bus_message_is_method_call(call, MANAGER, "StartUnit") ||
            sd_bus_message_is_method_call(call, MANAGER, "TryRestartUnit"))
                return answer_order(call, "ss", "fail");
        return 0;
}

[[noreturn]] static void serve(int fd)
{
        sd_bus *bus = nullptr;
        int r = sd_bus_new(&bus);

        if (r >= 0)
                r = sd_bus_set_fd(bus, fd, fd);
        if (r >= 0)
                r = sd_bus_set_server(bus, true, (sd_id128_t){ .qwords = { 1, 1 } });
        if (r >= 0)
                r = sd_bus_add_object(bus, nullptr, "/org/freedesktop/systemd1", answer, nullptr);
        if (r >= 0)
                r = sd_bus_start(bus);
        while (r >= 0) {
                r = sd_bus_process(bus, nullptr);
                if (r == 0)
                        r = sd_bus_wait(bus, UINT64_MAX);
        }
        _exit(0);
}

static void set_up(void)
{
        int fds[2];

        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        server = fork();
        ck_assert_int_ge(server, 0);
        if (server == 0) {
                (void)close(fds[0]);
                serve(fds[1]);
        }
        (void)close(fds[1]);
        systemd = (struct systemd){ .is_direct = true, .patience_ms = PATIENCE_MS };
        ck_assert_int_eq(bus_load(), 0);
        ck_assert_int_ge(sd_bus_new(&systemd.bus), 0);
        ck_assert_int_ge(sd_bus_set_fd(systemd.bus, fds[0], fds[0]), 0);
        ck_assert_int_ge(sd_bus_start(systemd.bus), 0);
}

static void tear_down(void)
{
        systemd_done(&systemd);
        ck_assert_int_eq(waitpid(server, nullptr, 0), server);
}

FIXTURE(set_up, tear_down)

static size_t count_jobs_behind(uint32_t job)
{
        _cleanup_(systemd_jobs_done) struct systemd_jobs jobs = systemd_list_jobs_behind(&systemd, job);

        return jobs.count;
}

TEST(a_job_has_its_unit_its_type_and_its_state)
{
        _cleanup_(systemd_jobs_done) struct systemd_jobs jobs = systemd_list_jobs(&systemd);

        ck_assert_int_eq(systemd.error, 0);
        ck_assert_uint_eq(jobs.count, 2);
        ck_assert_str_eq(jobs.all[0].unit, "shop.service");
        ck_assert(jobs.all[0].id == STOP_JOB && jobs.all[0].is_stop && jobs.all[0].is_running);
        ck_assert_str_eq(jobs.all[1].unit, "shutdown.target");
        ck_assert(!jobs.all[1].is_stop && !jobs.all[1].is_running);
}

TEST(nothing_waits_for_a_job_that_has_ended_but_another_refusal_is_an_error)
{
        ck_assert_uint_eq(count_jobs_behind(ENDED_JOB), 0);
        ck_assert_int_eq(systemd.error, 0);
        ck_assert_uint_eq(count_jobs_behind(STOP_JOB), 2);
        ck_assert_uint_eq(count_jobs_behind(FORBIDDEN_JOB), 0);
        ck_assert_int_eq(systemd.error, -EACCES);
}

TEST(the_jobs_ahead_are_not_those_behind)
{
        _cleanup_(systemd_jobs_done) struct systemd_jobs jobs = systemd_list_jobs_ahead(&systemd, FORBIDDEN_JOB);

        ck_assert_uint_eq(jobs.count, 2);
        ck_assert_int_eq(systemd.error, 0);
}

static void add_line(const char *command_line, void *lines)
{
        phrase_join(lines, "; ", command_line);
}

TEST(each_process_of_a_unit_is_looked_at)
{
        char *lines = "";

        systemd_visit_processes(&systemd, "shop.service", add_line, (void *)&lines);
        ck_assert_str_eq(lines, "sh save; sleep 60");
        ck_assert_int_eq(systemd.error, 0);
}

static void require_signal(struct systemd *connection, const char *unit)
{
        systemd_require_kill(connection, unit, SIGUSR2);
}

TEST_LOOP(the_refusal_of_a_required_action_is_an_error, 0, 3)
{
        typeof(require_signal) *const actions[] = { systemd_require_start, systemd_require_restart, require_signal };

        actions[_i](&systemd, "shop.service");
        ck_assert_int_eq(systemd.error, 0);
        actions[_i](&systemd, "other.service");
        ck_assert_int_eq(systemd.error, -EACCES);
}

TEST(signals_that_nobody_has_asked_for_do_not_pile_up)
{
        uint64_t queued;

        for (int i = 0; i < 10; i++)
                ck_assert_uint_eq(count_jobs_behind(STOP_JOB), 2);
        ck_assert_int_ge(sd_bus_get_n_queued_read(systemd.bus, &queued), 0);
        ck_assert_uint_eq(queued, 1);
}

/* The gate of a hold (V1), when it gives its service up (V6), and when it releases the lock (V8).
 * Booted hosts test the rest. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "base/os/clock.h"
#include "base/os/pidfd.h"
#include "dlockctl/hold/hold.h"
#include "report/services.h"
#include "unit/suite.h"

static char directory[] = "/tmp/dlock-hold-XXXXXX";
static const struct hold_options options = { .unit = "dlock-hold@app.service" };
static const struct tool tool = { .options = &options };
static struct hold hold;
/* libdlock keeps the state of a row behind its user. */
static const char *waiter = "uid:996\0starting";

static void begin(void)
{
        ck_assert(mkdtemp(directory) && chdir(directory) == 0);
        ck_assert(setenv("RUNTIME_DIRECTORY", directory, 1) == 0 && setenv("DLOCK_CHECK_DIR", directory, 1) == 0 &&
                  setenv("DLOCK_CONFIG_DIR", directory, 1) == 0);
        hold = (struct hold){ .tool = &tool,
                              .options = &options,
                              .record = { .lock = "app", .client = "me", .token = 4 } };
}

static void finish(void)
{
        (void)unlink("app");
        (void)unlink("app.state");
        ck_assert_int_eq(rmdir(directory), 0);
}

static void write_file(const char *name, const char *text, uint64_t age_ms)
{
        struct timespec then = { .tv_sec = (time_t)((clock_wall_ms() - age_ms) / 1000) };
        FILE *file = fopen(name, "we");

        ck_assert(file && fputs(text, file) >= 0 && fclose(file) == 0);
        ck_assert_int_eq(utimensat(AT_FDCWD, name, (struct timespec[]){ then, then }, 0), 0);
}

/* The hold has had the lock for that time, and hears that this client waits. */
static bool leaves_for(const char *client, uint64_t held_ms)
{
        const struct dlock_row row = { .owner = client, .unit = options.unit, .user = waiter, .host_verified = true };

        hold.granted_at_ms = clock_boottime_ms() - held_ms;
        hold.move.leaves = false;
        (void)hold_read_marks(&hold);
        hold_hear(&hold, &(struct dlock_answer){
                                 .operation = DLOCK_OP_QUEUE, .outcome = DLOCK_YES, .rows = &row, .count = 1 });
        return hold.move.leaves;
}

static void hear_of_move(const char *user, const char *note)
{
        const struct dlock_row row = { .user = user, .note = note };

        hold_hear(&hold, &(struct dlock_answer){ .operation = DLOCK_OP_SHOW,
                                                 .outcome = DLOCK_YES,
                                                 .lock = RULE_MOVE "app",
                                                 .rows = &row,
                                                 .count = 1 });
}

static bool is_open(void)
{
        return access("dlock-hold@app.gate", F_OK) == 0;
}

FIXTURE(begin, finish)

TEST(the_gate_closes_by_itself_when_the_record_goes)
{
        struct hold_record former;

        ck_assert(hold_write_record(&hold) && !is_open() && hold_open_gate(&hold) && is_open());
        hold_close_gate(&hold);
        ck_assert(!is_open() && hold_open_gate(&hold) && !hold_read_former(&hold, &former));
        hold_retire_record(&hold);
        ck_assert(!is_open() && hold_read_former(&hold, &former) && former.token == 4);
        hold_remove_former(&hold);
        hold_close_gate(&hold);
}

/* No bus answers, so only the record names the mount. The deadline has passed, and no process is left. */
TEST(finish_keeps_the_lock_while_a_mount_may_be_left)
{
        const struct sockaddr_un address = { AF_UNIX, "notify" };
        struct tool finishing = { .options = &(struct hold_options){ .unit = options.unit, .finish = true },
                                  .servers = "/nowhere" };
        int systemd = socket(AF_UNIX, SOCK_DGRAM, 0);
        struct pollfd ready[] = { { .fd = systemd, .events = POLLIN }, { .events = POLLIN } };
        char path[64], message[256] = "";
        pid_t pid;

        (void)snprintf(path, sizeof(path), "%s/notify", directory);
        ck_assert_int_eq(bind(systemd, (const struct sockaddr *)&address, sizeof(address)), 0);
        ck_assert(setenv("NOTIFY_SOCKET", path, 1) == 0 &&
                  setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=/nowhere", 1) == 0);
        write_file("dlock-hold@app.hold", "app\nme 4 1000 500 0\nsrv.mount -\n", 0);
        pid = fork();
        if (pid == 0)
                _exit(freopen("/dev/null", "w", stderr) ? hold_command.run(&finishing, (char *[]){ "app", NULL }) : 1);
        ready[1].fd = pidfd_open(pid, 0);
        for (int i = 0; i < 2 && poll(ready, 2, -1) > 0 && ready->revents; i++)
                (void)!recv(systemd, message, sizeof(message) - 1, 0);
        ck_assert(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
        ck_assert_ptr_nonnull(strstr(message, "keeps app until srv.mount is stopped"));
        ck_assert(!hold_read_former(&hold, &hold.former.record));
        ck_assert(unlink("dlock-hold@app.hold") == 0 && unlink("notify") == 0 && close(systemd) == 0);
}

static const char *unhealthy_client(void)
{
        static char client[CLIENT_ID_BYTES];

        client_id_of_hold(true, client);
        return client;
}

/* No record names a lease, so the heir can renew nothing. */
TEST(a_reload_that_cannot_renew_the_lease_leaves_the_old_process_alone)
{
        pid_t old = fork(), self = getpid();
        char number[16];
        int code, status;

        if (old == 0)
                _exit(pause());
        (void)snprintf(number, sizeof(number), "%d", (int)old);
        ck_assert(setenv("MAINPID", number, 1) == 0 && freopen("/dev/null", "w", stderr));
        hold.bound.unit = "dlock-hold@app.service";
        hold.systemd = -1;
        code = hold_inherit(&hold);
        if (getpid() != self)
                _exit(0);
        ck_assert(kill(old, SIGUSR1) == 0 && waitpid(old, &status, 0) == old);
        ck_assert(code == LEASE_EXIT_FAILED && WTERMSIG(status) == SIGUSR1);
}

TEST(a_service_that_runs_goes_only_to_a_healthy_host)
{
        ck_assert(!leaves_for("other", 20000));
        write_file("app", "the check fails\n", 0);
        ck_assert(leaves_for("other", 20000) && !leaves_for(unhealthy_client(), 20000));
}

TEST(a_service_that_is_down_goes_to_any_host_after_its_turn)
{
        write_file("app", "app.service has failed\ndown\n", 0);
        ck_assert(!leaves_for(unhealthy_client(), 5000) && leaves_for(unhealthy_client(), 20000));
        /* It has not failed since. */
        write_file("app", "app.service has failed\ndown\n", 10000);
        ck_assert(!leaves_for(unhealthy_client(), 20000));
}

TEST(a_part_that_has_failed_on_all_hosts_moves_nothing_any_more)
{
        write_file("app", "part.service has failed\npart\n", 0);
        ck_assert(leaves_for("other", 20000) && !leaves_for("ill-other", 20000) && !leaves_for("other", 20000));
        write_file("app", "app.service has failed\ndown\n", 0);
        ck_assert(leaves_for("other", 20000));
}

TEST(a_unit_with_a_stop_command_has_stopped_only_when_systemd_reports_a_success)
{
        struct bound_unit *unit;

        write_file("dlock-hold@app.hold", "app\nme 4 1000 500 0\nwg.service - +by-command +no-daemon\n", 0);
        ck_assert(hold_read_record(&hold));
        hold_remove_record(&hold);
        unit = hold.bound.list.units;
        ck_assert(bound_first_alive(&hold.bound, false) && !bound_may_kill(unit));
        unit->is_spared = false;
        ck_assert(bound_may_kill(unit));
        unit->active = false;
        ck_assert(!bound_first_alive(&hold.bound, true));
        unit->stop_failed = true;
        ck_assert(bound_first_alive(&hold.bound, true));
        bound_end(&hold.bound);
}

TEST(a_hold_starts_nothing_if_it_cannot_know_whether_the_service_is_stopped)
{
        hold.bound.unit = "dlock-hold@app.service";
        ck_assert_int_eq(dlock_new(&hold.lease.dlock, "/nowhere", NULL, 0), 0);
        ck_assert_int_eq(dlock_set_client(hold.lease.dlock, "me"), 0);
        ck_assert(!hold_may_start(&hold));
        hold.lease.dlock = dlock_free(hold.lease.dlock);
}

TEST(only_root_moves_a_service_and_only_from_the_named_holder_to_the_named_waiter)
{
        hear_of_move("uid:1000", "4 other");
        ck_assert(!leaves_for("other", 0));
        hear_of_move("uid:0", "5 other");
        ck_assert(!leaves_for("other", 0));
        hear_of_move("uid:0", "4 other");
        ck_assert(!leaves_for("third", 0) && leaves_for("other", 0));
}

TEST(a_chosen_host_keeps_the_service_until_it_fails_anew)
{
        hold.move.was_moved_here = true;
        write_file("app", "the check fails\n", 30000);
        ck_assert(!leaves_for("other", 20000));
        write_file("app", "the check fails\n", 0);
        ck_assert(leaves_for("other", 20000));
}

TEST(a_host_whose_check_fails_leaves_for_one_that_passes_even_if_it_was_chosen_or_has_just_passed_the_lock_on)
{
        hold.move.was_moved_here = true;
        hold.move.memory.stay_until_ms = UINT64_MAX;
        write_file("app.state", "stopped; address=none; check=fails\n", 0);
        ck_assert(leaves_for("other", 0) && !leaves_for(unhealthy_client(), 20000));
        waiter = "uid:996\0starting; check=passes";
        ck_assert(leaves_for(unhealthy_client(), 0));
        write_file("app.state", "running; address=none; check=passes\n", 0);
        ck_assert(!leaves_for("other", 0));
}

TEST(without_a_supervisor_a_standby_is_unhealthy_but_a_holder_stays_for_a_minute)
{
        write_file("app.state", "not watched\n", 10000);
        ck_assert(hold_read_marks(&hold) && hold.standing.health == HOLD_UNHEALTHY);
        write_file("app.state", "running; address=none\n", 10000);
        ck_assert(!leaves_for("other", 20000));
        write_file("app.state", "not watched\n", 10000);
        ck_assert(!leaves_for("other", 20000));
        write_file("app.state", "not watched\n", 70000);
        ck_assert(leaves_for("other", 80000));
}

/* user_and_state is nullptr if nobody holds the lock of the stop. */
static void hear_of_stop(const char *user_and_state)
{
        const struct dlock_row row = { .lock = "dlock/stopped/app", .user = user_and_state };

        hold_hear(&hold, &(struct dlock_answer){ .operation = DLOCK_OP_SHOW,
                                                 .outcome = user_and_state ? DLOCK_YES : DLOCK_NO,
                                                 .lock = row.lock,
                                                 .rows = &row,
                                                 .count = user_and_state ? 1 : 0 });
}

TEST(a_paused_holder_stays_although_it_is_unhealthy)
{
        write_file("app", "the check fails\n", 0);
        hear_of_stop("uid:0\0paused=4 elsewhere");
        ck_assert(!hold.stop.is_on && hold_shows_pause(&hold) && !leaves_for("other", 20000));
        hear_of_stop(nullptr);
        ck_assert(!hold_shows_pause(&hold) && leaves_for("other", 20000));
}

TEST(a_pause_is_a_stop_for_other_hosts_but_does_not_let_them_keep_a_disk)
{
        hear_of_stop("uid:0\0paused=3 elsewhere");
        ck_assert(hold.stop.is_on && !hold_shows_pause(&hold) && access("dlock-hold@app.off", F_OK) < 0);
        hear_of_stop("uid:0\0elsewhere");
        ck_assert(hold.stop.is_on && access("dlock-hold@app.off", F_OK) == 0);
        hear_of_stop(nullptr);
        ck_assert(!hold.stop.is_on && access("dlock-hold@app.off", F_OK) < 0);
        (void)unlink("dlock-hold@app.stop");
}

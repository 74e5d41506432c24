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
        const struct dlock_row row = {
                .owner = client, .unit = options.unit, .user = "uid:996", .host_verified = true
        };

        hold.granted_ms = clock_boottime_ms() - held_ms;
        hold.leaves = false;
        (void)hold_read_marks(&hold);
        hold_hear(&hold, &(struct dlock_answer){
                                 .operation = DLOCK_OP_QUEUE, .outcome = DLOCK_YES, .rows = &row, .count = 1 });
        return hold.leaves;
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
        hold.was_chosen = true;
        write_file("app", "the check fails\n", 30000);
        ck_assert(!leaves_for("other", 20000));
        write_file("app", "the check fails\n", 0);
        ck_assert(leaves_for("other", 20000));
}

TEST(without_a_supervisor_a_standby_is_unhealthy_but_a_holder_stays)
{
        write_file("app.state", "not watched\n", 10000);
        ck_assert(hold_read_marks(&hold) && hold.standing == HOLD_UNHEALTHY);
        write_file("app.state", "running; address=none\n", 10000);
        ck_assert(!leaves_for("other", 20000));
        write_file("app.state", "not watched\n", 10000);
        ck_assert(!leaves_for("other", 20000));
}

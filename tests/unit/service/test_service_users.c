/* The order in which dlock-disk ends dlockctl and its command (V23), and which units it reports (V24). */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/os/pidfd.h"
#include "service/guard/ended.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

static pid_t dlockctl;

bool __wrap_process_is_dlockctl(pid_t pid);
bool __wrap_file_system_confirm_user(const struct file_system *system, pid_t pid);

bool __wrap_process_is_dlockctl(pid_t pid)
{
        return pid == dlockctl;
}

bool __wrap_file_system_confirm_user(_unused_ const struct file_system *system, pid_t pid)
{
        return pid == dlockctl;
}

size_t systemd_list_units(_unused_ struct systemd *systemd, _unused_ const char *pattern, struct unit **ret_units)
{
        *ret_units = NULL;
        return 0;
}

void systemd_retry(struct systemd *systemd)
{
        systemd->error = 0;
}

static _Noreturn void *start_worker(void *descriptor)
{
        pid_t worker = fork();

        if (worker > 0)
                (void)!write(*(const int *)descriptor, &worker, sizeof(worker));
        _exit((int)sleep(60));
}

/* Programs in Java and Go start their children from any thread. */
enum parent { MAIN_THREAD, SECOND_THREAD, THREAD_THAT_OUTLIVES_MAIN, PARENTS };

static _Noreturn void run_command(enum parent parent, int *descriptor)
{
        if (parent == MAIN_THREAD)
                start_worker(descriptor);
        (void)pthread_create(&(pthread_t){ 0 }, NULL, start_worker, descriptor);
        if (parent == THREAD_THAT_OUTLIVES_MAIN)
                (void)syscall(SYS_exit, 0);
        _exit((int)sleep(60));
}

static void kill_in_a_hurry(struct users *users)
{
        const struct users_pass pass = {
                .service = "app",
                .group = &(struct group){ 0 },
                .disk = &(struct file_system){ .device = "disk" },
                .urgency = URGENCY_HURRY,
                .known = users,
        };

        users_signal_one(&pass, dlockctl);
}

TEST_LOOP(dlockctl_is_killed_only_after_its_whole_command_has_ended, 0, PARENTS)
{
        struct users users = { 0 };
        struct pollfd ended = { .events = POLLIN };
        pid_t worker;
        int ends[2];

        ck_assert(pipe(ends) == 0 && freopen("/dev/null", "w", stderr));
        dlockctl = fork();
        if (dlockctl == 0) {
                if (fork() == 0)
                        run_command((enum parent)_i, &ends[1]);
                _exit((int)sleep(60));
        }
        ck_assert(read(ends[0], &worker, sizeof(worker)) > 0);
        ended.fd = pidfd_open(worker, 0);
        kill_in_a_hurry(&users);
        ck_assert(poll(&ended, 1, 10000) == 1 && users.all->pid == dlockctl && users.all->last_signal == 0);
        while (waitpid(dlockctl, NULL, WNOHANG) == 0)
                kill_in_a_hurry(&users);
        free(users.all);
}

TEST(only_a_system_service_gets_a_report)
{
        struct user all[] = {
                { .unit = "nginx.service" },   { .unit = "nginx.service" },  { .unit = "" },
                { .unit = "session-3.scope" }, { .unit = "user@0.service" }, { .unit = "run-u7.service" }
        };

        for (size_t i = 0; i < ARRAY_SIZE(all); i++)
                fake_install(all[i].unit);
        fake_set("run-u7.service", "Transient", "1");
        ended_start_units(&fake_systemd, &(struct users){ .all = all, .count = ARRAY_SIZE(all) });
        ck_assert_str_eq(fake_actions(), "restart dlock-ended@nginx.service");
}

TEST(a_dlockctl_that_keeps_starting_processes_is_killed_all_the_same)
{
        struct users users = { 0 };
        int ends[2], status;
        char sign;

        ck_assert(pipe(ends) == 0 && freopen("/dev/null", "w", stderr));
        dlockctl = fork();
        while (dlockctl == 0) {
                if (fork() == 0)
                        _exit(write(ends[1], "x", 1) == 1 && close(ends[1]) == 0 && sleep(60) == 0);
                (void)wait(NULL);
        }
        (void)close(ends[1]);
        while (read(ends[0], &sign, 1) > 0)
                kill_in_a_hurry(&users);
        ck_assert(waitpid(dlockctl, &status, 0) == dlockctl && WTERMSIG(status) == SIGKILL);
        free(users.all);
}

#include "runs.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "base/os/pidfd.h"
#include "base/os/tree_list.h"
#include "base/phrase.h"
#include "format/mark.h"
#include "service/runs_file.h"
#include "service_stop.h"
#include "users.h"

#define RETRY_MS 10
/* A run kills its own command after RUNS_GRACE_MS, and gets a second for that. */
#define KILL_MS (RUNS_GRACE_MS + 1000)
/* A dlockctl that still has its lock so long after the kill of its command hangs, and is killed too. */
#define HANG_MS 200
/* Each user can take the lock, so nobody may hold a move up for longer. */
#define GIVE_UP_MS (KILL_MS + 5000)
/* When the lease ends, another host soon mounts the disks. So from that news on, the kills get only this time. */
#define HURRY_MS 500

/* The process of "dlockctl run" whose command is being killed. */
struct late_run {
        pid_t pid;
        uint64_t since_ms;
};

static void kill_descendant(_unused_ pid_t pid, int pidfd, _unused_ void *data)
{
        (void)pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
}

static void kill_run(const char *service, int fd, pid_t pid, struct late_run *late)
{
        PHRASE_SCOPE;
        _cleanup_close_ int pidfd = pidfd_open(pid, 0);
        pid_t locker;

        /* The pid may have passed to another process before it was opened. */
        if (pidfd < 0 || !runs_file_find_locker(fd, RUNS_AT_WORK, &locker) || locker != pid)
                return;
        if (late->pid != pid) {
                diag_warning("killing the run of %s, because %s leaves this host", user_describe(pid), service);
                *late = (struct late_run){ .pid = pid, .since_ms = clock_monotonic_ms() };
        }
        (void)tree_visit_below(pid, kill_descendant, NULL);
        if (clock_monotonic_ms() >= late->since_ms + HANG_MS)
                (void)pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
}

void runs_see_off(const char *service)
{
        const char *path = phrase(MARK_DIRECTORY "/%s" MARK_RUNS, service);
        const uint64_t began_ms = clock_monotonic_ms();
        _cleanup_close_ int fd = runs_file_open(AT_FDCWD, path);
        struct late_run late = { 0 };
        uint64_t hurried_at_ms = 0;
        pid_t pid;

        service_stop_catch_hurry();
        /* A job locks the file and then tests that it exists. So it either sees this, or is seen below. */
        (void)unlink(path);
        while (runs_file_find_locker(fd, RUNS_AT_WORK, &pid)) {
                const uint64_t waited_ms = clock_monotonic_ms() - began_ms;
                const bool is_late = waited_ms >= KILL_MS || service_stop_must_hurry();

                if (waited_ms >= GIVE_UP_MS) {
                        diag_warning("a run of a job that follows %s cannot be killed", service);
                        return;
                }
                if (is_late && pid > 1)
                        kill_run(service, fd, pid, &late);
                if (hurried_at_ms == 0 && service_stop_must_hurry())
                        hurried_at_ms = clock_monotonic_ms();
                if (hurried_at_ms != 0 && clock_monotonic_ms() >= hurried_at_ms + HURRY_MS) {
                        diag_warning("the lease of %s ends, so its disks no longer wait for the runs of jobs", service);
                        return;
                }
                (void)poll(NULL, 0, RETRY_MS);
        }
}

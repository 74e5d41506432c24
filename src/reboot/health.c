#include "health.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/child.h"

/* For each command, and for the end of the boot. */
#define LIMIT_MS 60000

/* --- what a reboot would interrupt --- */

/* The name of a process, or "" if there is none. */
static void find_name(pid_t pid, char name[32])
{
        char path[64];
        _cleanup_fclose_ FILE *file = NULL;

        (void)snprintf(path, sizeof(path), "/proc/%d/comm", (int)pid);
        file = fopen(path, "re");
        if (!file || fscanf(file, "%31[^\n]", name) != 1)
                *name = 0;
}

static bool is_installing(char problem[HEALTH_TEXT_BYTES])
{
        /* dpkg and apt lock one of the first two while they work, and unattended-upgrades the last one also in
         * between. */
        static const char *const files[] = { "/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock",
                                             "/run/unattended-upgrades.lock" };
        char name[32];

        for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
                _cleanup_close_ int fd = open(files[i], O_RDONLY | O_CLOEXEC);
                struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

                if (fd < 0 || fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK)
                        continue;
                find_name(lock.l_pid, name);
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "waits until %s (PID %d) has installed packages",
                               *name ? name : "a process", (int)lock.l_pid);
                return true;
        }
        return false;
}

/* Root reboots past an inhibitor if nobody asks, at least with systemd 252. */
static bool is_inhibited(char problem[HEALTH_TEXT_BYTES])
{
        char what[CHILD_LINE_BYTES];
        static const char *const words[] = { "busctl",
                                             "get-property",
                                             "org.freedesktop.login1",
                                             "/org/freedesktop/login1",
                                             "org.freedesktop.login1.Manager",
                                             "BlockInhibited",
                                             NULL };

        if (child_run(words, LIMIT_MS, what) != 0 || !strstr(what, "shutdown"))
                return false;
        (void)snprintf(problem, HEALTH_TEXT_BYTES,
                       "waits for a program that inhibits the shutdown: see systemd-inhibit --list");
        return true;
}

bool reboot_is_quiet(char problem[HEALTH_TEXT_BYTES])
{
        return !is_installing(problem) && !is_inhibited(problem);
}

/* --- systemd --- */

static bool is_running(char problem[HEALTH_TEXT_BYTES])
{
        char state[CHILD_LINE_BYTES], unit[CHILD_LINE_BYTES];
        int r = child_run((const char *const[]){ "systemctl", "is-system-running", "--wait", NULL }, LIMIT_MS, state);

        if (r == 0)
                return true;
        if (r == -ETIMEDOUT) {
                (void)child_run(
                        (const char *const[]){ "sh", "-c",
                                               "systemctl list-jobs --no-legend | awk '$4 == \"running\" { print $2 }'",
                                               NULL },
                        LIMIT_MS, unit);
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "the boot is not complete%s%.200s",
                               *unit ? ": it waits for " : "", unit);
                return false;
        }
        (void)child_run(
                (const char *const[]){ "sh", "-c",
                                       "systemctl list-units --state=failed --plain --no-legend | awk '{ print $1 }'",
                                       NULL },
                LIMIT_MS, unit);
        (void)snprintf(problem, HEALTH_TEXT_BYTES, "systemd is %.40s%s%.180s", *state ? state : "silent",
                       *unit ? ": failed " : "", unit);
        return false;
}

/* --- the commands of the host's owner --- */

/* As run-parts(8) chooses them. */
static int is_check(const struct dirent *item)
{
        static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";

        return item->d_type != DT_DIR && item->d_name[strspn(item->d_name, letters)] == 0;
}

static bool succeeds(const char *directory, const char *name, char problem[HEALTH_TEXT_BYTES])
{
        char path[512], last[CHILD_LINE_BYTES];
        int r;

        (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
        if (access(path, X_OK) < 0 && errno == EACCES)
                return true; /* Only an executable file is a check. A dangling link counts as a check that fails. */
        r = child_run((const char *const[]){ path, NULL }, LIMIT_MS, last);
        if (r == -ETIMEDOUT)
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "the check %.64s did not end within %d s", name,
                               LIMIT_MS / 1000);
        else if (r < 0)
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "the check %.64s does not run: %s", name,
                               r == -ECANCELED ? "a signal ended it" : strerror(-r));
        else if (r > 0)
                (void)snprintf(problem, HEALTH_TEXT_BYTES, "the check %.64s failed: %.160s", name,
                               *last ? last : "it says nothing");
        return r == 0;
}

bool reboot_is_healthy(const char *directory, char problem[HEALTH_TEXT_BYTES])
{
        struct dirent **checks = NULL;
        int count;
        bool is_well = is_running(problem);

        if (!is_well)
                return false;
        count = scandir(directory, &checks, is_check, alphasort);
        for (int i = 0; i < count; i++) {
                is_well = is_well && succeeds(directory, checks[i]->d_name, problem);
                free(checks[i]);
        }
        free(checks);
        return is_well;
}

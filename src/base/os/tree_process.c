#include "tree_process.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/os/pidfd.h"

#define STAT_SIZE 1024

/* What /proc tells of the process, from its state on. NULL: there is no such process. */
static const char *read_stat(pid_t pid, char text[STAT_SIZE])
{
        char path[32], *rest;
        ssize_t size;
        int fd;

        (void)snprintf(path, sizeof(path), "/proc/%d/stat", pid);
        fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
                return NULL;
        size = read(fd, text, STAT_SIZE - 1);
        (void)close(fd);
        if (size <= 0)
                return NULL;
        text[size] = 0;
        /* The name before it may contain anything. */
        rest = strrchr(text, ')');
        return rest && rest[1] == ' ' ? rest + 2 : NULL;
}

/* The fields of /proc/PID/stat from the state to the handled signals: see proc(5). */
#define STAT_FORMAT                                                                       \
        "%c %d %d %d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %d %*d %" SCNu64 \
        " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %" SCNu32 " %" SCNu32

bool tree_get_process(pid_t pid, struct tree_process *ret)
{
        char text[STAT_SIZE], state;
        const char *rest = read_stat(pid, text);
        int threads;

        /* NOLINTNEXTLINE(cert-err34-c,bugprone-unchecked-string-to-number-conversion): the kernel writes the numbers */
        if (!rest || sscanf(rest, STAT_FORMAT, &state, &ret->parent, &ret->group, &ret->session, &threads,
                            &ret->started, &ret->ignored, &ret->handled) != 8)
                return false;

        const char *name = strchr(text, '(') + 1;

        (void)snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(rest - strlen(") ") - name), name);
        ret->state = state;
        ret->pid = pid;
        ret->hidden = false;
        /* The first thread may have ended before the others. */
        ret->threads = threads > 1;
        ret->alive = (state != 'Z' && state != 'X') || threads > 1;
        return true;
}

bool tree_is_busy(pid_t pid)
{
        char text[STAT_SIZE];
        const char *rest = read_stat(pid, text);

        return rest && (*rest == 'R' || *rest == 'D');
}

pid_t tree_get_parent(pid_t pid)
{
        struct tree_process process;

        return tree_get_process(pid, &process) ? process.parent : 0;
}

bool tree_is_below(pid_t pid, pid_t ancestor)
{
        struct tree_process process;

        for (; pid > 0 && tree_get_process(pid, &process); pid = process.parent)
                if (process.parent == ancestor)
                        return ancestor > 0;
        return false;
}

pid_t tree_find_dlockctl(pid_t pid)
{
        struct tree_process process;
        char text[STAT_SIZE];

        for (; pid > 0 && tree_get_process(pid, &process); pid = process.parent)
                if (process.parent > 0 && read_stat(process.parent, text) && strstr(text, " (dlockctl) "))
                        return process.parent;
        return 0;
}

bool tree_refresh_ids(struct tree_process *process)
{
        const pid_t group = getpgid(process->pid), session = getsid(process->pid);

        if (group < 0 || session < 0)
                return false;
        process->group = group;
        process->session = session;
        return true;
}

bool tree_refresh(struct tree_process *process)
{
        struct tree_process now;

        if (!tree_get_process(process->pid, &now))
                return tree_refresh_ids(process);
        if (!now.alive || (now.started != process->started && !process->hidden))
                return false;
        *process = now;
        return true;
}

bool tree_ignores(const struct tree_process *process, int signal_number)
{
        return (process->ignored >> (signal_number - 1) & 1) != 0;
}

bool tree_handles(const struct tree_process *process, int signal_number)
{
        return (process->handled >> (signal_number - 1) & 1) != 0;
}

bool tree_has_no_input(pid_t pid)
{
        char path[32], file[sizeof("/dev/null") + 1] = "";

        (void)snprintf(path, sizeof(path), "/proc/%d/fd/0", pid);
        return readlink(path, file, sizeof(file) - 1) > 0 && strcmp(file, "/dev/null") == 0;
}

bool tree_has_started_since(const struct tree_process *process, uint64_t boottime_ms)
{
        return process->started >= boottime_ms * (uint64_t)sysconf(_SC_CLK_TCK) / 1000;
}

bool tree_was_killed(const struct tree_process *process, int pidfd)
{
        char text[STAT_SIZE];
        struct tree_process now;
        int status = 0;

        /* The last field of a zombie is its status for wait(2). */
        if (read_stat(process->pid, text) && tree_get_process(process->pid, &now) && now.started == process->started)
                status = (int)strtol(strrchr(text, ' '), nullptr, 10);
        else
                (void)pidfd_get_status(pidfd, &status);
        return WIFSIGNALED(status);
}

#define SLEEPS_KEY "\nvoluntary_ctxt_switches:"

struct tree_sleep tree_get_sleep(pid_t pid)
{
        _cleanup_free_ char *function = NULL, *status = NULL;
        struct tree_sleep sleep = { .kind = TREE_AWAKE_OR_UNKNOWN };
        char path[32];

        (void)snprintf(path, sizeof(path), "/proc/%d/wchan", pid);
        if (file_read_text(path, &function) < 0 || strcmp(function, "0") == 0)
                return sleep;
        (void)snprintf(path, sizeof(path), "/proc/%d/status", pid);
        if (file_read_text(path, &status) < 0 || !strstr(status, SLEEPS_KEY) || !strstr(status, "\nState:\tS"))
                return sleep;
        sleep.count = strtoull(strstr(status, SLEEPS_KEY) + strlen(SLEEPS_KEY), NULL, 10);
        /* dash and zsh wait for SIGCHLD in sigsuspend(2). */
        sleep.kind = strstr(function, "do_wait") || strstr(function, "sigsuspend") ? TREE_WAITS_FOR_CHILD
                                                                                   : TREE_WAITS_OTHERWISE;
        return sleep;
}

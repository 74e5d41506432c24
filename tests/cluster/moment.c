/* moment.c - a signal at a moment of dlockctl run that a test cannot hit from outside, with LD_PRELOAD=this.
 *
 * MOMENT in its environment:
 *   leave   the guardian leaves the process group of the parent, while SIGTSTP is on its way to it
 *   join    the command's process is about to join that group, which gets SIGTERM
 *   begin   the command's process is about to execute the command, and is stopped
 *   starts  the guardian is about to tell the parent that the command starts, and is stopped
 *   started the guardian has just let that process execute the command, and is stopped
 *   look    the command has ended, and the guardian is about to look whether the parent is busy; the parent gets
 *           SIGTERM, and waits for its sender
 *   report  the guardian has read its last order, and has not sent its final report; the parent gets SIGUSR1,
 *           and passes it on
 *   read    in lock --hold-for: a process is about to read the file that the link $D/fatal names, and is killed
 *   scan    in lock --hold-for: a process has listed all of /proc, and is stopped
 *   thread  in dlockd: a thread has the number of each process that the node asks the kernel about */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "dlockctl/run/run.h"
#include "preloaded.h"

static pid_t parent;

__attribute__((constructor)) static void note_parent(void)
{
        parent = getpid();
}

static bool is_moment(const char *name)
{
        const char *moment = getenv("MOMENT");

        return moment && strcmp(moment, name) == 0;
}

/* The guardian waits until the order is there, and the parent until the guardian has ended. */
__attribute__((visibility("default"))) ssize_t send(int fd, const void *data, size_t size, int flags);
ssize_t send(int fd, const void *data, size_t size, int flags)
{
        struct pollfd order = { .fd = fd, .events = POLLIN }, end = { .fd = fd };
        ssize_t (*next)(int, const void *, size_t, int), sent;

        find("send", &next);
        if (is_moment("report") && size == sizeof(struct run_report) &&
            ((const struct run_report *)data)->news == RUN_ENDS) {
                (void)kill(getppid(), SIGUSR1);
                (void)poll(&order, 1, -1);
        }
        if (is_moment("starts") && size == sizeof(struct run_report) &&
            ((const struct run_report *)data)->news == RUN_STARTS)
                (void)raise(SIGSTOP);
        sent = next(fd, data, size, flags);
        /* Only spawn_begin() sends a single byte. */
        if (is_moment("started") && size == 1)
                (void)raise(SIGSTOP);
        if (is_moment("report") && size == sizeof(struct run_order) &&
            ((const struct run_order *)data)->number == SIGUSR1)
                (void)poll(&end, 1, -1);
        return sent;
}

static bool is_asleep(const char *stat_path)
{
        FILE *file = fopen(stat_path, "re");
        char state = 0;

        if (!file || fscanf(file, "%*d (dlockctl) %c", &state) != 1)
                abort();
        (void)fclose(file);
        return state == 'S';
}

/* The link is removed, so only the first reader dies. */
static bool is_fatal_to_read(const char *path)
{
        char link[PATH_MAX], target[PATH_MAX] = "";

        (void)snprintf(link, sizeof(link), "%s/fatal", getenv("D"));
        return readlink(link, target, sizeof(target) - 1) > 0 && strcmp(path, target) == 0 && unlink(link) == 0;
}

__attribute__((visibility("default"))) int open(const char *path, int flags, ...);
int open(const char *path, int flags, ...)
{
        int (*next)(const char *, int, ...);
        static bool has_looked;
        char parent_stat[32];
        va_list more;
        mode_t mode;

        find("open", &next);
        va_start(more, flags);
        mode = flags & O_CREAT ? va_arg(more, mode_t) : 0;
        va_end(more);
        (void)snprintf(parent_stat, sizeof(parent_stat), "/proc/%d/stat", parent);
        if (is_moment("look") && getppid() == parent && !has_looked && strcmp(path, parent_stat) == 0) {
                has_looked = true;
                (void)kill(parent, SIGTERM);
                while (!is_asleep(parent_stat)) {
                }
        }
        if (is_moment("read") && is_fatal_to_read(path))
                (void)raise(SIGKILL);
        return next(path, flags, mode);
}

/* With clang, the fortified open of Debian 13 calls this. */
__attribute__((visibility("default"))) int open_fortified(const char *path, int flags) __asm__("__open_2");
int open_fortified(const char *path, int flags)
{
        return open(path, flags, 0); /* without a mode, it would call itself */
}

__attribute__((visibility("default"))) int closedir(DIR *directory);
int closedir(DIR *directory)
{
        int (*next)(DIR *);

        find("closedir", &next);
        /* Only the top of /proc has that entry. */
        if (is_moment("scan") && faccessat(dirfd(directory), "thread-self", F_OK, 0) == 0)
                (void)raise(SIGSTOP);
        return next(directory);
}

__attribute__((visibility("default"))) int setpgid(pid_t pid, pid_t group);
int setpgid(pid_t pid, pid_t group)
{
        int (*next)(pid_t, pid_t), result;
        sigset_t stop, before;

        find("setpgid", &next);
        if (is_moment("join") && group != 0)
                (void)kill(-group, SIGTERM);
        if (!is_moment("leave") || group != 0)
                return next(pid, group);
        (void)sigemptyset(&stop);
        (void)sigaddset(&stop, SIGTSTP);
        (void)sigprocmask(SIG_BLOCK, &stop, &before);
        (void)raise(SIGTSTP);
        result = next(pid, group);
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        return result;
}

/* Like libc's, it passes on six arguments, however many there are. */
__attribute__((visibility("default"))) long syscall(long number, ...);
long syscall(long number, ...)
{
        long (*next)(long, ...), words[6];
        va_list more;

        if (number == SYS_pidfd_open && is_moment("thread")) {
                errno = ENOENT;
                return -1;
        }
        find("syscall", &next);
        va_start(more, number);
        for (size_t i = 0; i < 6; i++)
                words[i] = va_arg(more, long);
        va_end(more);
        return next(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

__attribute__((visibility("default"))) int execvp(const char *file, char *const argv[]);
int execvp(const char *file, char *const argv[])
{
        int (*next)(const char *, char *const[]);

        find("execvp", &next);
        /* Not raise(3), whose process number is wrong in a child that was not made by fork(2). */
        if (is_moment("begin"))
                (void)kill(getpid(), SIGSTOP);
        return next(file, argv);
}

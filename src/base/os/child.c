/* child.c - starts another program and waits for it, if wanted with a time limit. */
#include "base/os/child.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/os/pidfd.h"

/* A process that waits for a broken disk outlives even SIGKILL. */
#define WAIT_AFTER_KILL_MS 2000
/* As much as a pipe holds. */
#define PIPE_BYTES 65536

pid_t child_start(const char *const *words, const int fds[3], short flags)
{
        posix_spawn_file_actions_t files;
        posix_spawnattr_t attributes;
        pid_t pid = 0;

        (void)posix_spawn_file_actions_init(&files);
        (void)posix_spawnattr_init(&attributes);
        int r = posix_spawnattr_setflags(&attributes, flags);
        for (int fd = 0; r == 0 && fd < 3; fd++)
                r = fds[fd] < 0 ? posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0)
                                : posix_spawn_file_actions_adddup2(&files, fds[fd], fd);
        if (r == 0)
                r = posix_spawnp(&pid, words[0], &files, &attributes, (char *const *)words, environ);
        (void)posix_spawnattr_destroy(&attributes);
        (void)posix_spawn_file_actions_destroy(&files);
        return r == 0 ? pid : -r;
}

int child_wait(pid_t pid)
{
        int status;

        if (pid < 0)
                return pid;
        while (waitpid(pid, &status, 0) < 0)
                if (errno != EINTR)
                        return -errno;
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* The last line of what a command prints. */
struct tail {
        char line[CHILD_LINE_BYTES]; /* the one that is not complete yet */
        size_t size;
        char *last;
};

static void end_line(struct tail *tail)
{
        if (tail->size == 0)
                return;
        tail->line[tail->size] = 0;
        (void)strcpy(tail->last, tail->line);
        tail->size = 0;
}

/* Reads the waiting output into the tail. Returns false if all writers have closed the pipe. */
static bool read_output(struct tail *tail, int output)
{
        char data[PIPE_BYTES];
        ssize_t size = read(output, data, sizeof(data));

        for (ssize_t i = 0; i < size; i++) {
                if (data[i] == '\n')
                        end_line(tail);
                else if (tail->size < CHILD_LINE_BYTES - 1)
                        tail->line[tail->size++] = data[i];
        }
        return size != 0;
}

/* Collects the output until the process ends. Returns false if limit_ms has passed first. */
static bool wait_for_end(int process, int output, int limit_ms, struct tail *tail)
{
        struct pollfd fds[] = { { .fd = process, .events = POLLIN }, { .fd = output, .events = POLLIN } };
        uint64_t end = clock_monotonic_ms() + (uint64_t)limit_ms;

        for (uint64_t now = clock_monotonic_ms(); now < end; now = clock_monotonic_ms()) {
                (void)poll(fds, ARRAY_SIZE(fds), (int)(end - now));
                if (fds[1].revents != 0 && !read_output(tail, output))
                        fds[1].fd = -1;
                if (fds[0].revents != 0)
                        return true;
        }
        return false;
}

int child_run(const char *const *words, int limit_ms, char last[CHILD_LINE_BYTES])
{
        struct tail tail = { .last = last };
        int pipes[2], status = 0;

        *last = 0;
        if (pipe2(pipes, O_CLOEXEC) < 0)
                return -errno;
        _cleanup_close_ int output = pipes[0], write_end = pipes[1];
        (void)fcntl(output, F_SETFL, O_NONBLOCK);
        /* In a process group of its own, so that all of it can be killed. */
        pid_t pid = child_start(words, (int[]){ -1, write_end, write_end }, POSIX_SPAWN_SETPGROUP);
        if (pid < 0)
                return pid;
        (void)close(TAKE_FD(write_end));
        _cleanup_close_ int process = pidfd_open(pid, 0);
        bool has_ended_in_time = process >= 0 && wait_for_end(process, output, limit_ms, &tail);
        if (!has_ended_in_time) {
                (void)kill(-pid, SIGKILL);
                (void)wait_for_end(process, output, WAIT_AFTER_KILL_MS, &tail);
        }
        (void)read_output(&tail, output);
        end_line(&tail);
        (void)waitpid(pid, &status, WNOHANG);
        if (!has_ended_in_time)
                return -ETIMEDOUT;
        return WIFEXITED(status) ? WEXITSTATUS(status) : -ECANCELED;
}

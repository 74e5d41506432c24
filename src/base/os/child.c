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
#define DEV_NULL (-1)

/* Returns 0 or a positive errno, like all functions of posix_spawn(3). */
static int plan_standard_files(posix_spawn_file_actions_t *files, const int fds[3])
{
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
                int error;

                if (fds[fd] < 0)
                        error = posix_spawn_file_actions_addopen(files, fd, "/dev/null", O_RDWR, 0);
                else
                        error = posix_spawn_file_actions_adddup2(files, fds[fd], fd);
                if (error != 0)
                        return error;
        }
        return 0;
}

pid_t child_start(const char *const *words, const int fds[3], short flags)
{
        posix_spawn_file_actions_t files;
        posix_spawnattr_t attributes;
        pid_t pid = 0;

        (void)posix_spawn_file_actions_init(&files);
        (void)posix_spawnattr_init(&attributes);

        int error = posix_spawnattr_setflags(&attributes, flags);

        if (error == 0)
                error = plan_standard_files(&files, fds);
        if (error == 0)
                error = posix_spawnp(&pid, words[0], &files, &attributes, (char *const *)words, environ);

        (void)posix_spawnattr_destroy(&attributes);
        (void)posix_spawn_file_actions_destroy(&files);
        return error == 0 ? pid : -error;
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

/* --- running with a time limit --- */

/* Reads all that a program prints, but keeps only the last line that is not empty. A long line is cut. */
struct output {
        int fd; /* the reading end of a pipe, which does not block */
        char partial_line[CHILD_LINE_BYTES];
        size_t partial_length;
        char *last_line; /* the caller's buffer */
};

static void end_line(struct output *output)
{
        if (output->partial_length == 0)
                return;
        output->partial_line[output->partial_length] = '\0';
        (void)strcpy(output->last_line, output->partial_line);
        output->partial_length = 0;
}

/* Takes what is in the pipe now. Returns false if all writers have closed it. */
static bool read_output(struct output *output)
{
        char data[PIPE_BYTES];
        const ssize_t size = read(output->fd, data, sizeof(data));

        for (ssize_t i = 0; i < size; i++) {
                if (data[i] == '\n')
                        end_line(output);
                else if (output->partial_length < CHILD_LINE_BYTES - 1)
                        output->partial_line[output->partial_length++] = data[i];
        }
        return size != 0;
}

/* Reads the output until the process ends. Returns false if limit_ms has passed first. The end of the pipe would be no
 * sign of that, because a background process may keep it open. */
static bool wait_for_end(int pidfd, struct output *output, int limit_ms)
{
        enum { PROCESS, OUTPUT };
        struct pollfd ready[] = {
                [PROCESS] = { .fd = pidfd, .events = POLLIN },
                [OUTPUT] = { .fd = output->fd, .events = POLLIN },
        };
        const uint64_t end_ms = clock_monotonic_ms() + (uint64_t)limit_ms;

        while (ready[PROCESS].revents == 0) {
                const uint64_t now_ms = clock_monotonic_ms();

                if (now_ms >= end_ms)
                        return false;
                (void)poll(ready, ARRAY_SIZE(ready), (int)(end_ms - now_ms));
                if (ready[OUTPUT].revents == 0)
                        continue;
                if (!read_output(output))
                        ready[OUTPUT].fd = -1; /* a closed pipe would always be ready */
        }
        return true;
}

/* Returns the result of child_run(). Without a pidfd the time cannot be limited, so that counts as a timeout. */
static int wait_or_kill(pid_t pid, struct output *output, int limit_ms)
{
        _cleanup_close_ int pidfd = pidfd_open(pid, 0);
        bool has_ended_in_time = false;
        int status = 0;

        if (pidfd >= 0)
                has_ended_in_time = wait_for_end(pidfd, output, limit_ms);
        if (!has_ended_in_time) {
                (void)kill(-pid, SIGKILL);
                (void)wait_for_end(pidfd, output, WAIT_AFTER_KILL_MS);
        }
        (void)read_output(output);
        end_line(output);
        (void)waitpid(pid, &status, WNOHANG);

        if (!has_ended_in_time)
                return -ETIMEDOUT;
        return WIFEXITED(status) ? WEXITSTATUS(status) : -ECANCELED;
}

int child_run(const char *const *words, int limit_ms, char last[CHILD_LINE_BYTES])
{
        int ends[2];

        last[0] = '\0';
        if (pipe2(ends, O_CLOEXEC) < 0)
                return -errno;

        _cleanup_close_ int read_end = ends[0];
        const int write_end = ends[1];
        const int fds[] = { [STDIN_FILENO] = DEV_NULL, [STDOUT_FILENO] = write_end, [STDERR_FILENO] = write_end };
        struct output output = { .fd = read_end, .last_line = last };

        (void)fcntl(read_end, F_SETFL, O_NONBLOCK);
        /* The program gets a process group of its own, so that a kill reaches its children too. */
        const pid_t pid = child_start(words, fds, POSIX_SPAWN_SETPGROUP);

        (void)close(write_end);
        if (pid < 0)
                return pid;
        return wait_or_kill(pid, &output, limit_ms);
}

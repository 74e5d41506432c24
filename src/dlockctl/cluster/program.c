#include "program.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "dlockctl/tool.h"

extern char **environ;

/* Without the name of the program before the words: "dlockd: the code has expired". */
static void tell_lines(int fd, const char *program)
{
        const char *slash = strrchr(program, '/'), *name = slash ? slash + 1 : program;
        _cleanup_fclose_ FILE *file = fdopen(fd, "r");
        size_t length = strlen(name);
        char line[2048];

        while (file && fgets(line, sizeof(line), file)) {
                bool is_named = strncmp(line, name, length) == 0 && strncmp(line + length, ": ", 2) == 0;

                line[strcspn(line, "\n")] = 0;
                (void)tool_fail(0, "%s", is_named ? line + length + 2 : line);
        }
}

static int start(char *const argv[], int in, int out, int err, pid_t *ret_pid)
{
        posix_spawn_file_actions_t actions;
        int r;

        (void)posix_spawn_file_actions_init(&actions);
        (void)posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, err, STDERR_FILENO);
        r = posix_spawnp(ret_pid, argv[0], &actions, NULL, argv, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
        return -r;
}

int program_run(char *const argv[], const char *input, char *output, size_t size)
{
        _cleanup_close_ int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
        int ends[2], status, r;
        ssize_t got;
        pid_t pid;

        if (in < 0 || out < 0 || (input && pwrite(in, input, strlen(input), 0) < 0) || pipe2(ends, O_CLOEXEC) < 0)
                return -errno;
        r = start(argv, in, out, ends[1], &pid);
        (void)close(ends[1]);
        tell_lines(ends[0], argv[0]);
        if (r < 0)
                return r;
        while (waitpid(pid, &status, 0) < 0)
                if (errno != EINTR)
                        return -errno;
        if (output) {
                got = pread(out, output, size - 1, 0);
                output[got > 0 ? got : 0] = 0;
        }
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

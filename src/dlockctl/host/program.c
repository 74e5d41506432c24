#include "program.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/child.h"
#include "dlockctl/tool.h"

/* Strips the program's name from lines such as "dlockd: the code has expired". */
static void relay_errors(int fd, const char *program)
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

int program_run(char *const argv[], const char *input, char *output, size_t size)
{
        _cleanup_close_ int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
        int ends[2], status;
        ssize_t got;
        pid_t pid;

        if (in < 0 || out < 0 || (input && pwrite(in, input, strlen(input), 0) < 0) || pipe2(ends, O_CLOEXEC) < 0)
                return -errno;
        pid = child_start((const char *const *)argv, (int[]){ in, out, ends[1] }, 0);
        (void)close(ends[1]);
        relay_errors(ends[0], argv[0]);
        status = child_wait(pid);
        if (status >= 0 && output) {
                got = pread(out, output, size - 1, 0);
                output[got > 0 ? got : 0] = 0;
        }
        return status;
}

/* program.c - runs a program and collects its output, or explains why it cannot be run. */
#include "program.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/child.h"
#include "base/text.h"
#include "dlockctl/tool.h"

/* Strips the program's name from lines such as "dlockd: the code has expired". */
static void relay_errors(int fd, const char *program)
{
        _cleanup_fclose_ FILE *file = fdopen(fd, "r");
        const char *prefix = phrase("%s: ", basename(program));
        char line[2048];

        while (file && fgets(line, sizeof(line), file)) {
                line[strcspn(line, "\n")] = 0;
                tool_warn("%s", text_after(line, prefix) ? line + strlen(prefix) : line);
        }
}

static const char *read_output(int fd)
{
        char *text = "", piece[4096];
        ssize_t got;

        for (off_t at = 0; (got = pread(fd, piece, sizeof(piece), at)) > 0; at += got)
                phrase_add(&text, "%.*s", (int)got, piece);
        return text;
}

int program_run(const char *const argv[], const char *input, const char **ret_output)
{
        _cleanup_close_ int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
        int ends[2], status;

        if (ret_output)
                *ret_output = "";
        if (in < 0 || out < 0 || (input && pwrite(in, input, strlen(input), 0) < 0) || pipe2(ends, O_CLOEXEC) < 0)
                return -errno;
        const pid_t pid = child_start(argv, (int[]){ in, out, ends[1] }, 0);

        (void)close(ends[1]);
        relay_errors(ends[0], argv[0]);
        status = child_wait(pid);
        if (ret_output)
                *ret_output = read_output(out);
        return status;
}

int program_status_of(int problem)
{
        return problem == ENOENT ? PROGRAM_EXIT_NOT_FOUND : PROGRAM_EXIT_NOT_RUN;
}

int program_refuse(const char *command, int problem)
{
        return tool_fail(program_status_of(problem), "%s cannot be run: %s%s", command, strerror(problem),
                         problem == ENOENT && strchr(command, ' ')
                                 ? "; expected the command without quotes, or after sh -c"
                                 : "");
}

int program_check_interpreter(const char *program)
{
        _cleanup_fclose_ FILE *file = fopen(program, "re");
        char line[256], *interpreter = line + strlen("#!");

        if (!file || !fgets(line, sizeof(line), file) || strncmp(line, "#!", strlen("#!")) != 0)
                return 0;
        interpreter += strspn(interpreter, " \t");
        interpreter[strcspn(interpreter, " \t\n")] = 0;
        if (!*interpreter || access(interpreter, X_OK) == 0)
                return 0;
        const int problem = errno;

        return tool_fail(program_status_of(problem), "%s cannot be run: its interpreter %s: %s", program, interpreter,
                         strerror(problem));
}

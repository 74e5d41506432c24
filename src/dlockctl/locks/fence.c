#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/child.h"
#include "base/os/clock.h"
#include "dlockctl/host/program.h"
#include "dlockctl/options.h"
#include "dlockctl/suggest.h"
#include "locks.h"
#include "target.h"

#define TIMEOUT_MS 10000
#define LOOK_MS 20
#define PIECE_BYTES 65536
/* Beside a command's own statuses: this plus the usual one. */
#define EXIT_BESIDE 120

struct options {
        uint64_t token;
        const char *into;
};

struct fence {
        const char *file;
        uint64_t token, highest;
        char **command;                      /* NULL: none */
        int status;                          /* of the command, when it failed or could not be run; 0: code of this program counts */
        int fd;                              /* no other token is accepted while it is open; -1: it is not */
};

static int find_token(const struct tool *tool, uint64_t *ret_token)
{
        const struct options *options = tool->options;
        const char *given = getenv("DLOCK_TOKEN");

        *ret_token = options->token;
        if (options->token)
                return EXIT_YES;
        if (!given || !*given)
                return tool_fail(EXIT_USAGE, "no fencing token: expected --token TOKEN or the variable DLOCK_TOKEN");
        if (!tool_parse_token(given, ret_token))
                return tool_fail(EXIT_USAGE, "invalid DLOCK_TOKEN %s: expected the token of a grant, a number from 1 to 2^53 - 1", given);
        return EXIT_YES;
}

/* Waits while another caller that was accepted has the file open. */
static int try_fence(const struct tool *tool, struct fence *fence)
{
        uint64_t until = clock_monotonic_ms() + (tool->timeout_ms ? tool->timeout_ms : TIMEOUT_MS);
        const struct timespec moment = { .tv_nsec = LOOK_MS * 1000000L };

        for (;;) {
                fence->fd = dlock_fence(fence->file, fence->token, 0, &fence->highest);
                if (fence->fd != -EWOULDBLOCK)
                        return fence->fd;
                if (clock_monotonic_ms() >= until)
                        return -ETIMEDOUT;
                (void)nanosleep(&moment, NULL);
        }
}

static int ask_fence(const struct tool *tool, struct fence *fence)
{
        int r = try_fence(tool, fence);

        switch (r) {
        case -ESTALE:
                return EXIT_NO;
        case -ETIMEDOUT:
                return tool_fail(EXIT_UNREACHABLE, "%s is in use by another command that was accepted: nothing was done", fence->file);
        case -EBADMSG:
                return tool_fail(EXIT_USAGE, "%s does not contain a fencing token: expected a file that only dlockctl fence writes", fence->file);
        default:
                if (r < 0)
                        return tool_fail(EXIT_USAGE, "cannot use %s: %s", fence->file, strerror(-r));
                return EXIT_YES;
        }
}

/* The answer is the output only if nothing else is to do. Otherwise only a refusal is printed, as an error. */
static void show(const struct tool *tool, const struct fence *fence, bool accepted, bool alone)
{
        if (!alone && accepted)
                return;
        if (!alone) {
                (void)tool_fail(0, "%s: token %" PRIu64 " is refused, %" PRIu64 " was accepted before", fence->file, fence->token, fence->highest);
                return;
        }
        if (tool->json) {
                tool_put_json(JSON_OBJECT(JSON_BOOL("accepted", accepted), { "token", tool_json_token(fence->token) },
                                          { "highest", tool_json_token(accepted ? fence->token : fence->highest) }));
                return;
        }
        tool_print(stdout, fence->file);
        if (accepted)
                (void)printf(": token %" PRIu64 " accepted\n", fence->token);
        else
                (void)printf(": token %" PRIu64 " refused, %" PRIu64 " was accepted before\n", fence->token, fence->highest);
}

/* Returns only if the command cannot be run, with the exit status for that. */
static int run(char **command)
{
        int problem;

        (void)signal(SIGPIPE, SIG_DFL);
        (void)execvp(command[0], command);
        problem = errno;
        return tool_fail(program_status_of(problem), "cannot run %s: %s", command[0], strerror(problem));
}

static int check(const struct tool *tool, struct fence *fence)
{
        int code = ask_fence(tool, fence);

        if (code <= EXIT_NO)
                show(tool, fence, code == EXIT_YES, !fence->command);
        if (code == EXIT_YES && fence->command) {
                /* The command, and all that it leaves behind, keeps it open. */
                (void)fcntl(fence->fd, F_SETFD, 0);
                fence->status = run(fence->command);
        }
        return code;
}

/* --- into a file --- */

static int take_input(struct target *target, int fd)
{
        char data[PIECE_BYTES];

        for (;;) {
                ssize_t size = read(fd, data, sizeof(data));

                if (size == 0)
                        return target_sync(target);
                if (size < 0 && errno != EINTR)
                        return tool_fail(EXIT_USAGE, "cannot read the input for %s: %s", target->path, strerror(errno));
                if (size > 0 && target_write(target, data, (size_t)size) != 0)
                        return EXIT_USAGE;
        }
}

/* Runs the command to its end. Sets fence->status if it fails. */
static int take_output(struct fence *fence, struct target *target)
{
        const char *program = fence->command[0];
        int ends[2], code, status;
        pid_t pid;

        /* If the caller ignores SIGCHLD, the kernel keeps no exit status. */
        (void)signal(SIGCHLD, SIG_DFL);
        if (pipe2(ends, O_CLOEXEC) < 0)
                return tool_fail(EXIT_USAGE, "cannot run %s: %s", program, strerror(errno));
        pid = fork();
        if (pid == 0) {
                (void)dup2(ends[1], STDOUT_FILENO);
                _exit(run(fence->command));
        }
        if (pid < 0)
                return tool_fail(EXIT_USAGE, "cannot run %s: %s", program, strerror(errno));
        (void)close(ends[1]);
        code = take_input(target, ends[0]);
        /* If its output could not be stored, the command gets SIGPIPE. */
        (void)close(ends[0]);
        status = child_wait(pid);
        if (status < 0)
                status = PROGRAM_EXIT_NOT_RUN;
        if (code != EXIT_YES || status == 0)
                return code;
        fence->status = status;
        /* Otherwise the reason was printed already. */
        if (status != PROGRAM_EXIT_NOT_RUN && status != PROGRAM_EXIT_NOT_FOUND)
                (void)tool_fail(0, "%s is unchanged: %s failed with exit status %d", target->path, program, status);
        return EXIT_USAGE;
}

/* In one file, the input would replace the token, and the next check would let a former holder in. */
static int check_apart(const char *file, const char *path)
{
        struct stat memory, resource;

        if (strcmp(file, path) == 0 || (stat(file, &memory) == 0 && stat(path, &resource) == 0 && memory.st_dev == resource.st_dev && memory.st_ino == resource.st_ino))
                return tool_fail(EXIT_USAGE, "--into %s is also the FILE that stores the token: expected a file of its own, such as %s.fence", path, path);
        return EXIT_YES;
}

/* A former holder runs nothing. Other tokens are accepted while the command runs, because the file is replaced only after another check. */
static int check_before(const struct tool *tool, struct fence *fence)
{
        int code = ask_fence(tool, fence);

        if (fence->fd >= 0)
                (void)close(fence->fd);
        fence->fd = -1;
        return code;
}

static int put_into_place(const struct tool *tool, struct fence *fence)
{
        const struct options *options = tool->options;
        struct target target = { .fd = -1 };
        int code = check_apart(fence->file, options->into);

        if (code == EXIT_YES)
                code = target_begin(&target, options->into, TARGET_SHARED);
        if (code == EXIT_YES && fence->command)
                code = check_before(tool, fence);
        if (code == EXIT_YES)
                code = fence->command ? take_output(fence, &target) : take_input(&target, STDIN_FILENO);
        /* Last, so that a holder that lost the lock meanwhile is refused. */
        if (code == EXIT_YES)
                code = ask_fence(tool, fence);
        /* The exit status of a pipe's writer is not known here. But a writer that has failed has often written nothing. */
        if (code == EXIT_YES && !fence->command && target.written == 0)
                code = tool_fail(EXIT_USAGE, "%s is unchanged: the input is empty; to empty the file, give true as the COMMAND", options->into);
        /* Neither file may have existed before. */
        if (code == EXIT_YES)
                code = check_apart(fence->file, options->into);
        if (code == EXIT_YES)
                code = target_finish(&target);
        if (code <= EXIT_NO)
                show(tool, fence, code == EXIT_YES, tool->json);
        target_end(&target);
        return code;
}

static int command_fence(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct fence fence = { .file = operands[0], .command = operands[1] ? operands + 1 : NULL, .fd = -1 };
        int code;

        if (fence.command && strcmp(fence.command[0], "--") == 0)
                fence.command = fence.command[1] ? fence.command + 1 : NULL;
        if (fence.command && tool->json)
                return tool_fail(EXIT_USAGE, "--json cannot be used with a COMMAND: expected one of them");
        code = find_token(tool, &fence.token);
        if (code == EXIT_YES)
                code = options->into ? put_into_place(tool, &fence) : check(tool, &fence);
        if (fence.fd >= 0)
                (void)close(fence.fd);
        if (fence.status != 0)
                return fence.status;
        return fence.command && code != EXIT_YES ? EXIT_BESIDE + code : code;
}

static bool is_misplaced_program(_unused_ const struct tool *tool, const char *name)
{
        return suggest_begins_command(name);
}

static int check_line(struct command_line *line)
{
        const char *meant = options_doubt_name(line);

        if (meant)
                (void)tool_fail(0, "warning: the program %s is taken as the FILE; if that is missing, write: %s",
                                line->program, meant);
        return -1;
}

#define IN(member) VALUE_IN(struct options, member)
static const struct command_option option_table[] = {
        OPTION({ "token", VALUE_NUMBER, IN(token), TOKEN_RANGE }, "TOKEN",
               "fencing token of the grant (default: $DLOCK_TOKEN)"),
        OPTION({ "into", VALUE_POINTER, IN(into) }, "PATH",
               "replace PATH with the output of COMMAND, unless that fails or the token is refused; without "
               "COMMAND, replace it with standard input, unless that is empty",
               .complete = complete_files),
        { .word = "COMMAND...",
          "run COMMAND if the token is accepted, and exit with its status; without --into, no other token"
          " is\naccepted until it ends" },
};

const struct command fence_command = {
        COMMAND("fence", "FILE [COMMAND...]", 1, INT_MAX, "Refuse former holders of a lock", command_fence,
                .changes = true, .has_paths = true, .complete = { complete_files }, .check = check_line, .name_at = 1, .program_at = 2,
                .noun = "fence's file", .is_misplaced_program = is_misplaced_program),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "Protects a resource from a former lock holder that still writes. FILE, next to\n"
                 "the resource, stores the highest fencing token that was accepted. A lower token\n"
                 "is refused. No server is asked.\n",
        .notes = "Prefer COMMAND to a pipe: dlockctl cannot see if the writer of a pipe fails.\n"
                 "--json: accepted, token, highest.\n"
                 "\n"
                 "Exit status with COMMAND: that of COMMAND, or\n"
                 "  121  token refused\n"
                 "  122  wrong usage, or a local error\n"
                 "  124  FILE is in use\n"
                 "  126  the command cannot be run\n"
                 "  127  the command was not found\n",
};

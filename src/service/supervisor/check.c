/* check.c - forks a child that gives up its privileges, runs the command, and writes the result into a pipe.
 *
 * The command runs as the same user as that child, so it could stop or kill the child. The calling process, the parent,
 * therefore enforces its own time limit, and treats the text from the pipe as untrusted. */
#include "check.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/os/child.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/phrase.h"
#include "base/sanitize.h"
#include "trouble/report.h"

/* The parent waits this much longer than the command's time limit, so that the child has time to kill a command that
 * runs too long. */
#define SPARE_MS 3000
/* In the child, this descriptor is the pipe to the parent. The child writes one byte into it, and then PASSED or the
 * reason for a failure. The byte is the exit status of the command if that reason quotes its output, and otherwise 0.
 */
#define RESULT_FD 3
#define PASSED "passed"

static void _printf_(2, 3) write_result(int status, const char *format, ...)
{
        char message[CHECK_RESULT_BYTES] = { (char)status };
        va_list values;

        va_start(values, format);
        (void)vsnprintf(message + 1, sizeof(message) - 1, format, values);
        va_end(values);
        (void)file_write(RESULT_FD, message, 1 + strlen(message + 1));
}

/* Root has typed the check, so "Permission denied" would be a riddle without the name of the user. */
static void write_failure(int status, const char *last_line, const struct check_user *user)
{
        if (strstr(last_line, strerror(EACCES)))
                write_result(status, "the check exited with %d as the user %s: %s", status, user->user, last_line);
        else if (last_line[0] != '\0')
                write_result(status, "the check exited with %d: %s", status, last_line);
        else
                write_result(0, "the check exited with %d", status);
}

/* Runs in the child. If a signal ends the command (-ECANCELED), the child writes nothing. check_finish then reads an
 * empty pipe, and reports that the check was killed. */
static void run_command(const char *command, uint64_t limit_ms, const struct check_user *user)
{
        char last_line[CHILD_LINE_BYTES] = "";
        int r = check_user_become(user);

        if (r < 0) {
                write_result(0, "the check cannot run as the user %s: %s", user->user, strerror(-r));
                return;
        }
        /* The socket for sd_notify(3) belongs to the supervisor, so do not pass it on to the command. */
        (void)unsetenv("NOTIFY_SOCKET");
        /* Every user can read the arguments of a process, but not its environment (ADD-ONS.md V29). */
        if (setenv("CHECK", command, /* replace= */ true) < 0)
                r = -errno;
        else
                r = child_run((const char *const[]){ "/bin/sh", "-c", "eval \"$CHECK\"", NULL }, (int)limit_ms,
                              last_line);
        if (r == 0)
                write_result(0, PASSED);
        else if (r > 0)
                write_failure(r, last_line, user);
        else if (r == -ETIMEDOUT)
                write_result(0, "the check timed out");
        else if (r != -ECANCELED)
                write_result(0, "the check cannot start: %s", strerror(-r));
}

static _Noreturn void run_child(int to_parent, const char *command, uint64_t limit_ms, const struct check_user *user)
{
        /* Move the pipe to RESULT_FD, and close all higher descriptors. Above all, the check must not inherit the
         * connection to systemd, which has root's rights. */
        if (dup2(to_parent, RESULT_FD) < 0 || fcntl(RESULT_FD, F_SETFD, FD_CLOEXEC) < 0)
                _exit(EXIT_FAILURE);
        closefrom(RESULT_FD + 1);
        run_command(command, limit_ms, user);
        _exit(EXIT_SUCCESS);
}

void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user)
{
        int ends[2];

        *check = (struct check){
                .state = CHECK_NOT_FORKED,
                .result_fd = -1,
                .end_ms = clock_monotonic_ms() + limit_ms + SPARE_MS,
        };
        if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
                return;
        check->pid = fork();
        if (check->pid == 0)
                run_child(ends[1], command, limit_ms, user);
        if (check->pid > 0)
                check->state = CHECK_RUNNING;
        check->result_fd = ends[0];
        cleanup_close(&ends[1]);
}

/* Returns false if the child has written nothing yet, and still has time. The pipe does not block. */
static bool read_result(const struct check *check, struct check_result *ret_result)
{
        char message[CHECK_RESULT_BYTES] = "";
        const ssize_t size = read(check->result_fd, message, sizeof(message) - 1);

        if (size < 0) {
                if (clock_monotonic_ms() < check->end_ms)
                        return false;
                *ret_result = (struct check_result){ .text = "the check timed out" };
                return true;
        }
        if (size <= 1) {
                *ret_result = (struct check_result){ .text = "the check was killed" };
                return true;
        }
        *ret_result = (struct check_result){ .status_with_output = (uint8_t)message[0] };
        if (strcmp(message + 1, PASSED) != 0)
                (void)strcpy(ret_result->text, message + 1);
        sanitize_text(ret_result->text);
        return true;
}

/* After a timeout the child is still there, and may even be stopped. It is killed in any case, so that waitpid(2) does
 * not block. */
static void end_child(pid_t pid)
{
        assert(pid > 0);
        if (kill(pid, SIGKILL) == 0)
                (void)waitpid(pid, NULL, 0);
}

bool check_finish(struct check *check, struct check_result *ret_result)
{
        switch (check->state) {
        case CHECK_IDLE:
                return false;
        case CHECK_RUNNING:
                if (!read_result(check, ret_result))
                        return false;
                end_child(check->pid);
                break;
        case CHECK_NOT_FORKED:
                *ret_result = (struct check_result){
                        .text = "the check cannot start: there are too many processes or files"
                };
                break;
        }
        cleanup_close(&check->result_fd);
        *check = CHECK_INITIAL;
        return true;
}

const char *check_describe_for_all(const struct check_result *result, const char *supervisor_unit)
{
        char command[TROUBLE_COMMAND_BYTES];

        if (result->status_with_output == 0)
                return phrase("%s", result->text);
        return phrase("the check exited with %d: see \"%s\"", result->status_with_output,
                      trouble_command("journalctl -u", supervisor_unit, command));
}

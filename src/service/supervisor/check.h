/* check.h - runs the check of a service in the background.
 *
 * The check is the administrator's shell command that tests whether the service works. The supervisor, dlock-check,
 * starts it.
 *
 * The supervisor's unit may set User=. The supervisor itself still runs as root, because its ExecStart= begins with
 * "!". It runs only the check as that user. If the unit sets no User=, the check runs as root too. In both cases the
 * check inherits neither the supervisor's capabilities nor its file descriptors (ADD-ONS.md V7). */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "check_user.h"

#define CHECK_RESULT_BYTES 512

enum check_state {
        CHECK_IDLE,
        CHECK_RUNNING,
        CHECK_NOT_FORKED, /* the start has failed, which check_finish() reports like any other failure */
};

struct check {
        enum check_state state;
        pid_t pid;       /* the child, in CHECK_RUNNING */
        int result_fd;   /* a pipe, which becomes readable when the check has ended; -1: none */
        uint64_t end_ms; /* from this time on, the check counts as timed out; on the monotonic clock */
};

struct check_result {
        /* "" if the check has passed, and otherwise why it has failed. That may quote the last line of its output,
         * which can hold a password. So only root and the journal may see this text (ADD-ONS.md V29). */
        char text[CHECK_RESULT_BYTES];
        int status_with_output; /* the exit status of the command if the text quotes its output; otherwise 0 */
};

#define CHECK_INITIAL ((struct check){ .state = CHECK_IDLE, .result_fd = -1 })

/* Starts a shell command that may run for limit_ms. If the caller is root, the command runs as the given user. In any
 * case it has no capabilities. */
void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user);
/* Tests whether the check has ended, and does not wait for that. Returns false if the check still runs, or if none was
 * started. A check that still runs at end_ms is given up, and counts as ended. */
bool check_finish(struct check *check, struct check_result *ret_result);
/* Returns the result for the users of all hosts, as a phrase (base/phrase.h). In place of the check's output, it names
 * the journal of this unit. It is "" if the check has passed. */
const char *check_describe_for_all(const struct check_result *result, const char *supervisor_unit);

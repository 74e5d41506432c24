/* check.h - runs the check of a service in the background.
 *
 * The check is the administrator's shell command that tests whether the service works. The supervisor, dlock-check,
 * starts it.
 *
 * The supervisor's unit may set User=. The supervisor itself still runs as root, because its ExecStart= begins with
 * "!". It runs only the check as that user. If the unit sets no User=, the check runs as root too. In both cases the
 * check inherits neither the supervisor's capabilities nor its file descriptors (SAFETY.md V7). */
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

#define CHECK_INITIAL ((struct check){ .state = CHECK_IDLE, .result_fd = -1 })

/* Starts a shell command that may run for limit_ms. If the caller is root, the command runs as the given user. In any
 * case it has no capabilities. */
void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user);
/* Tests whether the check has ended, and does not wait for that. Returns false if the check still runs, or if none was
 * started. A check that still runs at end_ms is given up, and counts as ended.
 *
 * If it returns true, the buffer "result" is "" for a check that has passed. For a failed check, the buffer has the
 * reason. */
bool check_finish(struct check *check, char result[CHECK_RESULT_BYTES]);

/* check.h - runs the check of a service in the background.
 *
 * The check is the administrator's shell command that tests whether the service works. The supervisor, dlock-check,
 * starts it. The supervisor runs as root, and the check must not get root's rights from it. So the check inherits
 * neither the supervisor's capabilities nor its file descriptors (V7). */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CHECK_RESULT_BYTES 512

/* The user of the check, as in User=, Group= and SupplementaryGroups= of a unit. Each is a name or a number. "groups"
 * has one group on each line. */
struct check_user {
        const char *user, *group, *groups;
};

struct check {
        pid_t pid;       /* 0: no check is running */
        int result;      /* a pipe, which becomes readable when the check has ended */
        uint64_t end_ms; /* when check_finish stops waiting, on the monotonic clock */
};

/* Starts a shell command that may run for limit_ms. If the caller is root, the command runs as the given user. In any
 * case it has no capabilities. */
void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user);
/* Returns true if the check has ended. It never waits. After true, the buffer "result" is "" if the check passed, and
 * otherwise has the reason for the failure. */
bool check_finish(struct check *check, char result[CHECK_RESULT_BYTES]);

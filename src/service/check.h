/* check.h - runs the check of a service in the background, without the rights of the supervisor (V7). */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CHECK_RESULT_BYTES 512

/* As User=, Group= and SupplementaryGroups= of a unit: names or numbers. groups has one on each line. */
struct check_user {
        const char *user, *group, *groups;
};

struct check {
        pid_t pid;  /* 0: none runs */
        int result; /* a pipe, which becomes readable when the check has ended */
        uint64_t end_ms;
};

/* Starts a shell command that may take limit_ms. Only root changes to the user. Nobody keeps a capability. */
void check_start(struct check *check, const char *command, uint64_t limit_ms, const struct check_user *user);
/* Does not wait. True: the check has ended, and result is "" if it passed, or else says why not. */
bool check_finish(struct check *check, char result[CHECK_RESULT_BYTES]);

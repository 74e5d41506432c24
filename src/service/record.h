/* record.h - reads the deadline and the daemons from the record that dlockctl/hold/hold_record.c writes. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define RECORD_PATH "/run/dlock-hold/dlock-hold@%s.hold"
/* Flags in the line of a unit. */
#define RECORD_BY_COMMAND " +by-command"
#define RECORD_NO_DAEMON " +no-daemon"

/* NULL: the lock is not held, and the deadline is 0. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms);
/* V14: the gate is open. Its link alone is not enough, because "dlockctl service add" also makes it on a standby. */
bool record_has_gate(const char *path, const char *gate);
/* Finds the next unit whose processes must be dead at the deadline. False: none is left. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX]);

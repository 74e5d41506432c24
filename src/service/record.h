/* record.h - reads the deadline and the daemons from the record of a hold. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "format/hold_record.h"

/* NULL: the lock is not held, and the deadline is 0. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms);
/* V14: the gate is open. Its link alone is not enough, because "dlockctl service add" also makes it on a standby. */
bool record_has_gate(const char *path, const char *gate);
/* Finds the next unit whose processes must be dead at the deadline. False: none is left. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX]);

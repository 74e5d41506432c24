/* record.h - reads the deadline and the daemons from the record of a hold. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "format/hold_record.h"
#include "systemd.h"

/* NULL: the lock is not held, and the deadline is 0. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms);
/* V14: the gate is open. Its link alone is not enough, because "dlockctl service add" also makes it on a standby. */
bool record_has_gate(const char *path, const char *gate);
/* The file system of this path is full, so a hold cannot write its record. */
bool record_lacks_space(const char *path);

/* The supervisor's view of the deadline. */
struct record_watch {
        const char *path, *hold; /* of the record, and its unit */
        uint64_t deadline_ms;    /* at the last look; 0: the lock was not held */
        uint64_t doubted_ms;     /* the hold may have renewed its lease after this deadline, but could not write that */
};

/* V13: returns the record if its daemons must be killed now, and else NULL. It asks systemd only about a deadline
 * that is in doubt. */
FILE *record_open_expired(struct record_watch *watch, struct systemd *systemd);
/* Finds the next unit whose processes must be dead at the deadline. False: none is left. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX]);

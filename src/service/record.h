/* record.h - reads the record of a hold, for the supervisor and dlock-address.
 *
 * The hold, dlock-hold@, keeps a file with the deadline of its lease and the units of the service
 * (format/hold_record.h). With that record, other programs can stop the service in time even if the hold has died or
 * hangs. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "bus/systemd.h"
#include "format/hold_record.h"

/* Opens the record, and reads the deadline. If the lock is not held, it returns NULL, and the deadline is 0. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms);
/* Returns true if the gate is open, which needs both its link and the record (V14). The link alone is not enough,
 * because "dlockctl service add" also creates it on a standby. */
bool record_has_gate(const char *path, const char *gate);
/* Returns true if the file system of this path is so full that a hold may be unable to write its record. */
bool record_lacks_space(const char *path);

/* What the supervisor remembers about the deadline from one look to the next. */
struct record_watch {
        const char *path, *hold; /* the path of the record, and the name of the hold's unit */
        uint64_t deadline_ms;    /* at the last look; 0: the lock was not held */
        /* A deadline that was read while the file system was full. The hold may have renewed its lease since, without
         * being able to write the new deadline. */
        uint64_t doubted_ms;
};

/* Returns the open record if its deadline has passed, so that its daemons must be killed now (V13). Otherwise it
 * returns NULL. If the deadline is the doubted one, it first asks systemd, and returns the record only if the hold's
 * process has ended. */
FILE *record_open_expired(struct record_watch *watch, struct systemd *systemd);
/* Reads the cgroup of the next unit whose processes must be dead at the deadline. Returns false if none is left. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX]);

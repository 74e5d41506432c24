/* record.h - reads the record of a hold unit, for dlock-check (the supervisor of a service) and dlock-address.
 *
 * The hold unit, dlock-hold@, keeps a file called its "record". The file has the deadline of its lease and the units of
 * the service (format/hold_record.h). With that record, other programs can stop the service in time even if the hold
 * unit has died or hangs. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "bus/systemd.h"
#include "format/hold_record.h"

/* Opens the record, and reads the deadline. If the record is damaged, or is missing because the lock is not held, it
 * returns NULL, and the deadline is 0. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms);
/* The "gate" lets the units of the service start on this host (group.h). Returns true if it is open. The gate is open
 * if two files exist: the symbolic link that the parameter "gate" names, and the record that the parameter "path" names
 * (ADD-ONS.md V14). The link alone is not enough, because "dlockctl service add" also creates it on a host that does
 * not have the lock. */
bool record_has_gate(const char *path, const char *gate);
/* Returns true if the file system of this path is so full that a hold unit may be unable to write its record. */
bool record_lacks_space(const char *path);

/* What the supervisor remembers about the deadline from one call of record_open_expired to the next. */
struct record_watch {
        const char *path, *hold; /* the path of the record, and the name of the hold unit */
        uint64_t deadline_ms;    /* the deadline at the last call; 0: no record could be read */
        /* The last deadline that was read while the file system was full. The hold unit may have renewed its lease
         * since, without being able to write the new deadline. */
        uint64_t doubted_ms;
};

/* Returns the open record if its deadline has passed, so that the daemons of the service must be killed now
 * (ADD-ONS.md V13). Otherwise it returns NULL.
 *
 * If the deadline was read while the file system was full (doubted_ms), it may be out of date, and the lease may still
 * be valid. The function then asks systemd, and returns the record only if the hold unit's process has ended. */
FILE *record_open_expired(struct record_watch *watch, struct systemd *systemd);
/* Reads the cgroup of the next unit whose processes must be dead at the deadline. Returns false if none is left. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX]);

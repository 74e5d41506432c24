/* hold_record.h - the file in which a hold notes its lease and its units.
 *
 * If the hold is killed, "dlockctl hold --finish" and the supervisor stop the units from this file. dlock-address reads
 * the deadline. After an upgrade, these programs also read the record that an older hold writes.
 *
 *   nginx                                          the lock
 *   CLIENT TOKEN DEADLINE_MS MARGIN_MS SESSION
 *   nginx.service /system.slice/nginx.service      a unit and its cgroup, or "-" for none
 *   wg.service /wg.service +by-command +no-daemon
 *
 * Names of units and cgroups contain neither spaces nor line ends. */
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "base/id128.h"
#include "format/hold_unit.h"

/* Formats for printf, which take the name of the service. The "gate" is a symbolic link to the record. The units of the
 * service can start only while it leads to a file. */
#define HOLD_RECORD_FILE HOLD_UNIT_PREFIX "%s.hold"
#define HOLD_RECORD_PATH HOLD_UNIT_DIRECTORY "/" HOLD_RECORD_FILE
#define HOLD_RECORD_GATE HOLD_UNIT_DIRECTORY "/" HOLD_UNIT_PREFIX "%s.gate"
/* This empty file tells the supervisor that "service stop" or "drain" keeps the service off this host. */
#define HOLD_RECORD_STOP HOLD_UNIT_DIRECTORY "/" HOLD_UNIT_PREFIX "%s.stop"
/* This one says that "service stop" keeps it off on all hosts, so that no other host has its disks. */
#define HOLD_RECORD_OFF HOLD_UNIT_DIRECTORY "/" HOLD_UNIT_PREFIX "%s.off"
/* This one says that "service pause" has left the service to a person on this host. It counts while the gate is open.
 */
#define HOLD_RECORD_PAUSE HOLD_UNIT_DIRECTORY "/" HOLD_UNIT_PREFIX "%s.pause"

struct hold_record {
        char lock[LIMIT_LOCK_NAME_BYTES + 1];
        char client[ID128_TEXT_BYTES];
        uint64_t token;
        uint64_t session; /* of a lease of several locks; else 0 */
        uint64_t deadline_ms, margin_ms;
};

struct hold_record_unit {
        char name[LIMIT_UNIT_BYTES + 1];
        char cgroup[4096]; /* "": it has none */
        bool by_command;   /* it has stopped only when systemd says so */
        bool no_daemon;    /* it has no process but its stop command, which nobody may kill (ADD-ONS.md V9) */
};

/* The caller checks the file for errors. */
void hold_record_write(FILE *file, const struct hold_record *record);
void hold_record_write_unit(FILE *file, const struct hold_record_unit *unit);

/* Reads the first two lines. False: they are damaged. */
bool hold_record_read(FILE *file, struct hold_record *ret_record);
/* Reads the next unit, and skips damaged lines. False: none is left. */
bool hold_record_read_unit(FILE *file, struct hold_record_unit *ret_unit);

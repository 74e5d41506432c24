/* hold_record.h - the files that "dlockctl hold" keeps in $RUNTIME_DIRECTORY.
 *
 * That command, the hold, keeps a lock for the units of a service. With --unit UNIT.service, it has these files:
 *
 *   UNIT.hold   The "record" names the lock and those units, so that another process can stop them if the hold is
 *               killed (format/hold_record.h). It is written as UNIT.new, and then renamed.
 *   UNIT.lost   This is the record of a former hold, which has stopped its units but could not release the lock.
 *   UNIT.gate   The units have ConditionPathExists= on this "gate", so they can start only while it exists.
 *   UNIT.stop   This empty file tells the supervisor that "service stop" or "drain" keeps the service off this host.
 *
 * Without --unit there is only the record, which is then called "hold". Without $RUNTIME_DIRECTORY there are no files.
 * Writing or deleting a file that this hold does not have is no failure. */
#pragma once

#include "format/hold_record.h"

/* The whole state of the command (hold.h). Its field "record" describes the lease, and "bound" lists the units. */
struct hold;

/* Replaces the record. Returns false after a message. */
bool hold_write_record(const struct hold *hold);
/* Fills hold->record and hold->bound. Returns false if the record is missing or damaged. */
bool hold_read_record(struct hold *hold);
void hold_remove_record(const struct hold *hold);
/* Kills the daemons that the record of a unit names, if there is one. */
void hold_kill_recorded(const struct hold *hold);
/* Returns true if the file system of the record is full. */
bool hold_lacks_space(void);

/* Renames the record to UNIT.lost, so that the next hold releases the lock. If that fails, it deletes the record. */
void hold_retire_record(const struct hold *hold);
/* Reads UNIT.lost. Returns false if there is no lock to release. */
bool hold_read_former(const struct hold *hold, struct hold_record *ret_record);
void hold_remove_former(const struct hold *hold);

/* Returns false after a message. The gate may be open already. */
bool hold_open_gate(const struct hold *hold);
void hold_close_gate(const struct hold *hold);
bool hold_gate_is_open(const struct hold *hold);

/* These create or delete UNIT.stop, UNIT.off and UNIT.pause (format/hold_record.h). */
void hold_show_stop(const struct hold *hold, bool is_stopped);
void hold_show_off(const struct hold *hold, bool is_off);
void hold_show_pause(const struct hold *hold, bool is_paused);
bool hold_shows_pause(const struct hold *hold);

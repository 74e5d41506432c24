/* unit_status.h - chooses the exit status of dlockctl in the systemd unit of a job, which "dlockctl job add" writes.
 *
 * If "dlockctl run" fails before it starts the job's command, the host must report that. The host learns of it only
 * from the exit status that systemd keeps (format/job_unit.h). But "run" also passes on the status of the command,
 * which can be any number. So in such a unit, the statuses 200 to 243 are reserved to mean "the job could not begin".
 * 199 asks for a new start. Outside such a unit, no status is changed. */
#pragma once

#include <stdbool.h>

/* Call it at the start of dlockctl. It finds out whether this is the main process of a job's unit. */
void unit_status_begin(void);
bool unit_status_is_job(void);
/* Takes a cause such as JOB_UNIT_EXIT_NO_VARIABLES, and returns the status with which "dlockctl run" must fail. */
int unit_status_of_cause(int cause);
/* Records that "dlockctl run" has run the job's command. */
void unit_status_note_run(void);
/* Lets the unit end with JOB_UNIT_EXIT_AGAIN, whatever the status of the command was. */
void unit_status_ask_for_restart(void);
/* Call it at the end of dlockctl, with the usual exit status. Returns the status to exit with. */
int unit_status_translate(int code);

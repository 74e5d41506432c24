/* unit_status.h - the exit status of dlockctl as the main process of a job's unit. See format/job_unit.h.
 *
 * The command of a job can exit with any status, also with those by which "dlockctl run" tells of its own failures. So
 * this unit has a status for "could not begin", which no command can cause. Everywhere else, nothing is changed. */
#pragma once

#include <stdbool.h>

/* Finds out whether systemd has started this process for a job. Programs that it starts do not inherit that. */
void unit_status_begin(void);
bool unit_status_is_job(void);
/* The command has run, so the status may be its own. */
void unit_status_note_run(void);
/* Returns the status to exit with. */
int unit_status_translate(int code);

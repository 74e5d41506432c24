/* job_unit.h - the unit of "dlockctl job add", and what its exit status tells its host.
 *
 * The start of a job runs as the job's user, so it cannot write a report (ADD-ONS.md O34).
 * But systemd keeps its exit status. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define JOB_UNIT_PREFIX "dlock-job-"
/* The drop-in that all these units share sets this variable, so no unit needs a line for it. */
#define JOB_UNIT_VARIABLE "DLOCK_JOB_UNIT"
/* One of these has the job's command (dlockctl/jobs/command_file.h). The command itself gets neither. */
#define JOB_UNIT_COMMAND "DLOCK_COMMAND"
#define JOB_UNIT_ESCAPED_COMMAND "DLOCK_ESCAPED_COMMAND"
/* Below it are the copies of the administrator's variables that systemd loads (dlockctl/jobs/variables_copy.h). */
#define JOB_UNIT_COPIES "/run/dlock-variables"
/* If a service must not start because of its variables, a file with its name says why, in one line for people. */
#define JOB_UNIT_FAULTS JOB_UNIT_COPIES "/faults"
/* In a named table, these two credentials have the variables of the applied file, and those in /etc/default. */
#define JOB_UNIT_TABLE_VARIABLES "dlock-variables"
#define JOB_UNIT_ADMIN_VARIABLES "dlock-overrides"

/* The start asks systemd to repeat it (etc/job.conf). The status of a job's command never looks so. */
#define JOB_UNIT_EXIT_AGAIN 199
/* "dlockctl run" could not begin. The status is in the range of systemd's own, which has no use for this one. */
#define JOB_UNIT_EXIT_NOT_BEGUN 223
/* The variables of the job have not arrived. systemd gives the same status if it cannot pass a credential. */
#define JOB_UNIT_EXIT_NO_VARIABLES 243

/* systemd could not start dlockctl, or dlockctl could not begin. The status of a job's command never looks so. */
static inline bool job_unit_has_not_begun(uint64_t status)
{
        return status >= 200 && status <= 243;
}

/* unit_status.c - makes the exit status of a job's unit say whether the job could begin. unit_status.h says why. */
#include "unit_status.h"

#include <stdlib.h>
#include <unistd.h>

#include "dlockctl/host/program.h"
#include "dlockctl/lease/lease.h"
#include "format/job_unit.h"

static bool is_job_unit, has_run, wants_restart;

/* The unit of a job sets JOB_UNIT_VARIABLE, and systemd sets SYSTEMD_EXEC_PID to the process that it has started. The
 * job's command may call dlockctl too. That call must keep its usual statuses, so it does not inherit our variable. */
void unit_status_begin(void)
{
        const char *main_pid = getenv("SYSTEMD_EXEC_PID");

        is_job_unit = getenv(JOB_UNIT_VARIABLE) && main_pid && strtol(main_pid, NULL, 10) == getpid();
        (void)unsetenv(JOB_UNIT_VARIABLE);
}

bool unit_status_is_job(void)
{
        return is_job_unit;
}

int unit_status_of_cause(int cause)
{
        return is_job_unit ? cause : LEASE_EXIT_FAILED;
}

void unit_status_note_run(void)
{
        has_run = true;
}

void unit_status_ask_for_restart(void)
{
        wants_restart = true;
}

static bool is_own_failure(int code)
{
        return code == LEASE_EXIT_UNREACHABLE || code == LEASE_EXIT_FAILED || code == PROGRAM_EXIT_NOT_RUN ||
               code == PROGRAM_EXIT_NOT_FOUND;
}

int unit_status_translate(int code)
{
        bool is_failure = is_own_failure(code);

        if (is_job_unit && wants_restart)
                return JOB_UNIT_EXIT_AGAIN;
        /* The command has not run, so the failure is that of dlockctl itself. */
        if (is_job_unit && !has_run && is_failure)
                return JOB_UNIT_EXIT_NOT_BEGUN;
        if (!has_run && (code == JOB_UNIT_EXIT_NO_VARIABLES || code == JOB_UNIT_EXIT_AGAIN))
                return code;
        /* The command may happen to exit with one of the reserved statuses. The host would then report that the job
         * could not begin, so exit with 1 instead. The cluster's record of the run still has the true status. */
        if (is_job_unit && (job_unit_has_not_begun((uint64_t)code) || code == JOB_UNIT_EXIT_AGAIN))
                return tool_fail(EXIT_FAILURE, "the command has exited with status %d", code);
        return code;
}

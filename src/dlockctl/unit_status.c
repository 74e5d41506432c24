#include "unit_status.h"

#include <stdlib.h>
#include <unistd.h>

#include "dlockctl/host/program.h"
#include "dlockctl/lease/lease.h"
#include "format/job_unit.h"

static bool is_job_unit, has_run;

void unit_status_begin(void)
{
        const char *pid = getenv("SYSTEMD_EXEC_PID");

        is_job_unit = getenv(JOB_UNIT_VARIABLE) && pid && strtol(pid, NULL, 10) == getpid();
        (void)unsetenv(JOB_UNIT_VARIABLE);
}

bool unit_status_is_job(void)
{
        return is_job_unit;
}

void unit_status_note_run(void)
{
        has_run = true;
}

int unit_status_translate(int code)
{
        bool is_failure = code == LEASE_EXIT_UNREACHABLE || code == LEASE_EXIT_FAILED || code == PROGRAM_EXIT_NOT_RUN ||
                          code == PROGRAM_EXIT_NOT_FOUND;

        if (is_job_unit && !has_run && is_failure)
                return JOB_UNIT_EXIT_NOT_BEGUN;
        /* The record of the run has the true status. */
        if (is_job_unit && job_unit_has_not_begun((uint64_t)code))
                return tool_fail(EXIT_FAILURE, "the command has exited with status %d", code);
        return code;
}

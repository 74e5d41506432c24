#include "table_variables.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/variables.h"
#include "dlockctl/unit_status.h"
#include "format/job_unit.h"

static const char *credential_path(const char *name)
{
        return phrase("%s/%s", getenv("CREDENTIALS_DIRECTORY") ?: "/nonexistent", name);
}

/* If a drop-in empties LoadCredential=, the second file still comes from SetCredential=. */
bool table_variables_are_passed(void)
{
        return file_may_exist(credential_path(JOB_UNIT_TABLE_VARIABLES)) ||
               file_may_exist(credential_path(JOB_UNIT_ADMIN_VARIABLES));
}

static int fail_without_variables(const char *credential, int r)
{
        return tool_fail(unit_status_of_cause(JOB_UNIT_EXIT_NO_VARIABLES),
                         "the job does not run without its variables: cannot read %s: %s%s",
                         credential_path(credential), strerror(-r),
                         r == -ENOENT ? "; expected no drop-in that empties LoadCredential=" : "");
}

int table_variables_load(void)
{
        struct crontab_variables variables = { .count = 0 };

        if (!table_variables_are_passed())
                return 0; /* variables_check.c finds out whether the job has any */

        int r = env_file_read(credential_path(JOB_UNIT_TABLE_VARIABLES), &variables);
        if (r < 0)
                return fail_without_variables(JOB_UNIT_TABLE_VARIABLES, r);

        /* A plain job, too, starts in / if its home is missing. */
        const char *home = crontab_get(&variables, "HOME");
        if (home && chdir(home) < 0)
                (void)!chdir("/");

        r = variables_drop_overridden(credential_path(JOB_UNIT_ADMIN_VARIABLES), &variables);
        if (r < 0 && r != -ENOENT)
                return fail_without_variables(JOB_UNIT_ADMIN_VARIABLES, r);

        for (size_t i = 0; i < variables.count; i++) {
                char *value = phrase("%s", variables.all[i]);
                const char *name = strsep(&value, "=");

                tool_setenv(name, value);
        }
        return 0;
}

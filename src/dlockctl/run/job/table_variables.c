#include "table_variables.h"

#include <string.h>
#include <unistd.h>

#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/variables.h"
#include "format/job_unit.h"

void table_variables_load(void)
{
        const char *directory = getenv("CREDENTIALS_DIRECTORY");
        struct crontab_variables variables = { .count = 0 };

        if (!directory)
                return; /* the job has no variables */
        (void)env_file_read(phrase("%s/" JOB_UNIT_TABLE_VARIABLES, directory), &variables);

        /* A plain job, too, starts in / if its home is missing. */
        const char *home = crontab_get(&variables, "HOME");
        if (home && chdir(home) < 0)
                (void)!chdir("/");

        variables_drop_overridden(phrase("%s/" JOB_UNIT_ADMIN_VARIABLES, directory), &variables);
        for (size_t i = 0; i < variables.count; i++) {
                char *value = phrase("%s", variables.all[i]);
                const char *name = strsep(&value, "=");

                tool_setenv(name, value);
        }
}

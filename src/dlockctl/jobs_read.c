#include "jobs_read.h"

int jobs_read(const struct tool *tool, const char *name, bool consistent,
              void (*each)(const struct job *job, void *data), void *data)
{
        struct dlock_answer answer;

        if (jobs_ask(tool->dlock, name, consistent, each, data, &answer) < 0)
                return tool_call_failed(tool);
        const int code = tool_outcome(&answer);
        return code == EXIT_NO ? EXIT_YES : code;
}

int jobs_read_one(const struct tool *tool, const char *name, bool consistent, struct job *ret_job)
{
        *ret_job = (struct job){ .run_count = 0 };
        return jobs_read(tool, name, consistent, jobs_copy, ret_job);
}

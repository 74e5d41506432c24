#include "variables_command.h"

#include <string.h>

#include "base/alloc.h"
#include "dlockctl/jobs/exec_words.h"
#include "dlockctl/unit_status.h"
#include "format/job_unit.h"

static void append_words(struct command_line *line, const char *exec_words)
{
        /* Each word has at least one byte there, and NULL ends the list. */
        char **operands = (char **)alloc_zeroed((size_t)line->count + strlen(exec_words) + 1, sizeof(*operands));

        for (int i = 0; i < line->count; i++)
                operands[i] = line->operands[i];
        while (*exec_words != '\0')
                operands[line->count++] = exec_words_take(&exec_words);

        free((void *)line->operands);
        line->operands = operands;
}

void variables_command_take(struct command_line *line)
{
        if (!unit_status_is_job())
                return;

        /* The first operand is the name of the job. */
        if (line->count == 1)
                append_words(line, getenv(JOB_UNIT_ESCAPED_COMMAND) ?: "");
        if (line->count == 1)
                tool_die(JOB_UNIT_EXIT_NO_VARIABLES,
                         "%s does not run without its variables: systemd has not passed its command; expected "
                         "no drop-in that empties EnvironmentFile=. Otherwise repeat its job add or job apply",
                         line->operands[0]);

        (void)unsetenv(JOB_UNIT_COMMAND);
        (void)unsetenv(JOB_UNIT_ESCAPED_COMMAND);
}

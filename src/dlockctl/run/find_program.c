#include "find_program.h"

#include "base/os/search.h"
#include "dlockctl/host/program.h"
#include "dlockctl/options.h"
#include "dlockctl/retype.h"

/* In "run my backup -- backup.sh", the name lacks its quotes, so "backup" is taken for the command. Returns the number
 * of words of such a name, here 2, or 0 if the operands do not look like that. An option or a path belongs to a real
 * command. */
static size_t count_name_words(char **operands)
{
        size_t count = 1;

        while (operands[count] && operands[count][0] != '-' && !strpbrk(operands[count], "/"))
                count++;
        const bool command_follows = operands[count] && strcmp(operands[count], "--") == 0 && operands[count + 1];

        return command_follows && count > 1 ? count : 0;
}

/* Says that the command cannot be run, and guesses at the typing mistake. problem is an errno. */
static int refuse_command(const struct tool *tool, char **operands, int problem)
{
        size_t words = count_name_words(operands);
        const char *command = operands[1];
        char *name = "";

        if (options_lacks_dashes(tool->command, command))
                return tool_fail(program_status_of(problem), "%s cannot be run, and looks like an option: expected %s",
                                 command, retype_as_option(command));
        for (size_t i = 0; i < words; i++)
                phrase_add(&name, "%s%s", i > 0 ? " " : "", operands[i]);
        if (words > 0)
                return tool_fail(program_status_of(problem),
                                 "%s cannot be run: %s; expected quotes around a lock name with spaces: %s", command,
                                 strerror(problem), words_quote(name));
        return program_refuse(command, problem);
}

int run_find_program(const struct run_plan *plan, char **operands, char ret_path[PATH_MAX])
{
        const int r = search_program(plan->command[0], ret_path);

        if (r < 0 && plan->options->corrected_line)
                return tool_fail(program_status_of(-r),
                                 "%s cannot be run, so the name of the lock is missing: expected %s", plan->command[0],
                                 plan->options->corrected_line);
        if (r < 0)
                return refuse_command(plan->tool, operands, -r);
        /* Cron must mail this warning, because all jobs that begin with "nice" would share one lock, and skip each
         * other. */
        if (plan->options->corrected_line)
                tool_warn(
                        "warning: the program %s is taken as the name of the lock, and is not run. If the name is "
                        "missing, write: %s. To keep this name, put it before --",
                        plan->lock, plan->options->corrected_line);
        /* Other runs notice a missing interpreter at the exec. With --at, this host would by then have taken the due
         * time, and the hosts that can run the script would have skipped it. */
        return plan->options->at ? program_check_interpreter(ret_path) : 0;
}

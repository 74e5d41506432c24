/* help.c - a short screen for newcomers, and the full help. */
#include <string.h>

#include "options.h"

#define COLUMNS 80
#define SUMMARY_COLUMN 27
#define OPTION_COLUMN 26

struct options {
        bool all;
};

static const char syntax_help[] =
        "\n"
        "A TIME is a duration such as 500ms, 10s, 5min, 1h30m or 2d.\n"
        "Options may stand before or after a NAME. Put -- before a NAME that begins\n"
        "with a dash.\n";

static const char exit_help[] =
        "\n"
        "Exit status:\n"
        "  0  yes, or done\n"
        "  1  no: the lock is held, not yours, or expired; for check and show, it is free\n"
        "  2  wrong usage, or the node rejects the request\n"
        "  3  unknown: the request may or may not have taken effect\n"
        "  4  no server could be reached, and nothing has changed\n"
        "125  a rule does not let you acquire the lock: see dlockctl allow\n";

/* A short screen has at most 23 lines, so that the prompt fits below it on a terminal of 24. */
static const char first_screen[] =
        "Usage: dlockctl COMMAND [OPTIONS] [NAME...]\n"
        "\n"
        "Locks:\n"
        "  preempt, lock NAME      Acquire a lock, or several at once\n"
        "  release, unlock NAME    Release locks that you hold\n"
        "  check NAME              Show who holds a lock\n"
        "  show NAME               Show all details of a lock, and who waits\n"
        "  list [PREFIX]           List the locks that are held\n"
        "  run NAME COMMAND...     Run a command while holding a lock\n"
        "\n"
        "Jobs and services, on one host of several:\n"
        "  job add|run|remove JOB  Add a job with a schedule, run it now, or remove it\n"
        "  job apply FILE          Set up all jobs from one file, like a crontab\n"
        "  jobs [JOB]              Show when and where jobs ran, and how they ended\n"
        "  service add UNIT        Run a systemd service, and move it if its host fails\n"
        "\n"
        "The cluster:\n"
        "  status                  Show whether the cluster works (the default)\n"
        "  members                 List the nodes of the cluster\n"
        "  create ADDRESS          Create a cluster on this host\n"
        "  invite [NODE]           Let another host join the cluster\n"
        "  join ADDRESS CODE       Let this host join a cluster\n"
        "More: dlockctl help COMMAND, dlockctl help --all, man dlock\n";

/* A long name gets a line of its own. */
static void pad_to(int column, int width)
{
        if (width + 2 > column) {
                (void)putchar('\n');
                width = 0;
        }
        (void)printf("%*s", column - width, "");
}

static void print_option(const struct command_option *option)
{
        int width = printf("  ");

        if (option->may_lack_value) {
                width += printf("-%c %s, --%s[=%s]", option->letter, option->word, option->value.name, option->word);
        } else {
                if (option->letter)
                        width += printf("-%c, ", option->letter);
                if (option->value.name)
                        width += printf("--%s%s", option->value.name, option->word ? " " : "");
                if (option->word)
                        width += printf("%s", option->word);
        }
        for (const char *text = option->help; *text; width = 0) {
                size_t size = strcspn(text, "\n");

                while (size > COLUMNS - OPTION_COLUMN && memchr(text, ' ', size))
                        size = (size_t)((const char *)memrchr(text, ' ', size) - text);
                pad_to(OPTION_COLUMN, width);
                (void)printf("%.*s\n", (int)size, text);
                text += size + (text[size] != 0);
        }
}

static void print_all_commands(void)
{
        (void)printf(
                "Usage: dlockctl [OPTIONS] COMMAND [OPTIONS] [NAME...]\n\n"
                "Distributed locks for commands, services and scripts on several hosts.\n"
                "Without a command, dlockctl shows the status.\n");
        for (size_t at = 0; commands[at]; at++) {
                if (commands[at]->title)
                        (void)printf("\n%s:\n", commands[at]->title);
                int width = printf("  %s", commands[at]->name);
                if (commands[at]->other_name)
                        width += printf(", %s", commands[at]->other_name);
                pad_to(SUMMARY_COLUMN, width + printf(" %s", commands[at]->operands));
                (void)puts(commands[at]->summary);
        }
        (void)printf("\ndlockctl help --all COMMAND shows all options of a command.\n");
}

static void print_command(const struct command *command)
{
        (void)printf("Usage: dlockctl %s [OPTIONS]%s%s\n\n%s.\n", command->name, *command->operands ? " " : "",
                     command->operands, command->summary);
        if (command->other_name)
                (void)printf("dlockctl %s does the same.\n", command->other_name);
        if (command->about)
                (void)printf("\n%s", command->about);
        if (command->option_count > 0)
                (void)putchar('\n');
        for (size_t i = 0; i < command->option_count; i++)
                print_option(&command->options[i]);
        if (command->notes)
                (void)printf("\n%s", command->notes);
}

void help_print(const struct command *command, bool all)
{
        const char *screen = command ? command->short_help : first_screen;

        if (screen && !all) {
                (void)fputs(screen, stdout);
                return;
        }
        if (command)
                print_command(command);
        else
                print_all_commands();
        if (command && !all && isatty(STDOUT_FILENO)) {
                (void)printf("\nCommon options, times and exit statuses: dlockctl help --all %s\n", command->name);
                return;
        }
        (void)puts("\nOptions of all commands:");
        for (size_t i = 0; options_at(NULL, i); i++)
                print_option(options_at(NULL, i));
        (void)printf("%s%s", syntax_help, command && command->is_wrapper ? "" : exit_help);
}

static int command_help(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        const struct command *command = *operands ? command_find(*operands) : NULL;

        if (*operands && !command)
                return command_refuse_unknown(*operands);
        help_print(command, options->all);
        return EXIT_YES;
}

static const struct command_option option_table[] = {
        OPTION({ "all", VALUE_FLAG, VALUE_IN(struct options, all) },
               .help = "list all commands, or all options of COMMAND"),
};

const struct command help_command = {
        COMMAND("help", "[COMMAND]", 0, 1, "Show this help, or that of a command", command_help,
                .complete = { complete_commands }),
        COMMAND_OPTIONS(option_table, struct options, 0),
};

/* help.c - prints the help, for "dlockctl help [--all] [COMMAND]" and for --help.
 *
 * Newcomers get one short screen, which is written by hand. All other help is made from the struct command of each
 * command, and from its table of options (command.h). */
#include <string.h>

#include "options.h"

#define COLUMNS 80
#define SUMMARY_COLUMN 27
#define OPTION_COLUMN 26
#define GAP 2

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
        "  job apply --table NAME  Deploy a file with all jobs of one application\n"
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

/* --- two columns: a label, and its description --- */

/* Prints the label, and moves to the column. A label that is too long for that gets a line of its own. */
static void print_label(const char *label, int column)
{
        if ((int)strlen(label) + GAP <= column)
                (void)printf("%-*s", column, label);
        else
                (void)printf("%s\n%*s", label, column, "");
}

/* Returns the length of the first line. It ends at a newline, or after the last word that fits. No word is cut. */
static size_t measure_line(const char *text, size_t width)
{
        size_t length = strcspn(text, "\n");

        while (length > width) {
                const char *last_space = memrchr(text, ' ', length);

                if (!last_space)
                        break;
                length = (size_t)(last_space - text);
        }

        return length;
}

/* Returns a label such as "  -t, --timeout TIME". option->word stands for the value. */
static const char *format_option(const struct command_option *option)
{
        const char *name = option->value.name; /* NULL if the row describes an operand */
        char *label = phrase("  ");

        if (option->may_lack_value)
                return phrase("  -%c %s, --%s[=%s]", option->letter, option->word, name, option->word);

        if (option->letter != '\0')
                phrase_add(&label, "-%c, ", option->letter);

        if (name && option->word)
                phrase_add(&label, "--%s %s", name, option->word);
        else if (name)
                phrase_add(&label, "--%s", name);
        else if (option->word)
                phrase_add(&label, "%s", option->word);

        return label;
}

static void print_option(const struct command_option *option)
{
        const char *label = format_option(option);
        const char *rest = option->help;

        while (rest[0] != '\0') {
                const size_t length = measure_line(rest, COLUMNS - OPTION_COLUMN);

                print_label(label, OPTION_COLUMN);
                (void)printf("%.*s\n", (int)length, rest);

                label = "";
                rest += length;
                if (rest[0] != '\0')
                        rest++; /* skips the space or the newline */
        }
}

static void print_common_options(void)
{
        (void)puts("\nOptions of all commands:");
        for (size_t i = 0; options_at(/* command= */ NULL, i); i++)
                print_option(options_at(/* command= */ NULL, i));
        (void)fputs(syntax_help, stdout);
}

/* --- the help of dlockctl itself --- */

static void print_summary(const struct command *command)
{
        char *label = phrase("  %s", command->name);

        if (command->other_name)
                phrase_add(&label, ", %s", command->other_name);
        phrase_add(&label, " %s", command->operands);

        print_label(label, SUMMARY_COLUMN);
        (void)puts(command->summary);
}

static void print_all_commands(void)
{
        (void)printf(
                "Usage: dlockctl [OPTIONS] COMMAND [OPTIONS] [NAME...]\n\n"
                "Distributed locks for commands, services and scripts on several hosts.\n"
                "Without a command, dlockctl shows the status.\n");

        for (size_t i = 0; commands[i]; i++) {
                /* The first command of each group has its title. */
                if (commands[i]->title)
                        (void)printf("\n%s:\n", commands[i]->title);
                print_summary(commands[i]);
        }
        (void)printf("\ndlockctl help --all COMMAND shows all options of a command.\n");

        print_common_options();
        (void)fputs(exit_help, stdout);
}

/* --- the help of one command --- */

static void print_own_help(const struct command *command)
{
        (void)printf("Usage: dlockctl %s [OPTIONS]", command->name);
        if (command->operands[0] != '\0')
                (void)printf(" %s", command->operands);

        (void)printf("\n\n%s.\n", command->summary);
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

static void print_full_help(const struct command *command)
{
        print_own_help(command);
        print_common_options();
        /* A wrapper such as "run" exits with the status of the program that it starts. */
        if (!command->is_wrapper)
                (void)fputs(exit_help, stdout);
}

static void print_usual_help(const struct command *command)
{
        if (command->short_help) {
                (void)fputs(command->short_help, stdout);
        } else if (isatty(STDOUT_FILENO)) {
                print_own_help(command);
                (void)printf("\nCommon options, times and exit statuses: dlockctl help --all %s\n", command->name);
        } else {
                print_full_help(command);
        }
}

/* --- choosing the help --- */

void help_print(const struct command *command, bool all)
{
        if (command && all)
                print_full_help(command);
        else if (command)
                print_usual_help(command);
        else if (all)
                print_all_commands();
        else
                (void)fputs(first_screen, stdout);
}

static int command_help(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        const char *name = operands[0];
        const struct command *command = name ? command_find(name) : NULL;

        if (name && !command)
                return command_refuse_unknown(name);

        help_print(command, options->all);
        return EXIT_YES;
}

static const struct command_option option_table[] = {
        {
                .value = { .name = "all", .kind = VALUE_FLAG, VALUE_IN(struct options, all) },
                .help = "list all commands, or all options of COMMAND",
        },
};

const struct command help_command = {
        .name = "help",
        .operands = "[COMMAND]",
        .operands_min = 0,
        .operands_max = 1,
        .summary = "Show this help, or that of a command",
        .run = command_help,
        .complete = { complete_commands },
        .options = option_table,
        .option_count = ARRAY_SIZE(option_table),
        .defaults = &(const struct options){ 0 },
        .options_size = sizeof(struct options),
};

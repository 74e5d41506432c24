/* usage.c - the messages for a wrong command line. It only reads the line, which options.c parses. */
#include "usage.h"

#include <string.h>

#include "base/text.h"
#include "suggest.h"
#include "retype.h"

bool usage_may_be_for_program(const struct command_line *line)
{
        int separators = 0;

        if (!line->program)
                return false;

        for (char **word = line->words; *word; word++)
                if (strcmp(*word, "--") == 0)
                        separators++;

        return separators < 2;
}

const char *usage_insert_name(const struct command_line *line)
{
        const char *synopsis = line->tool.command->operands; /* its first word stands for the name */
        char *text = phrase("dlockctl");

        for (char **word = line->words; *word; word++) {
                if (word[1] == line->program)
                        phrase_add(&text, " %.*s", (int)strcspn(synopsis, " "), synopsis);
                phrase_add(&text, "%s", retype_words((char *[]){ *word, NULL }));
        }

        return text;
}

int usage_refuse_missing_name(const struct command_line *line)
{
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a line with a command can lack a name */
        return tool_fail(EXIT_USAGE, "the name of the %s is missing: expected %s", line->tool.command->noun,
                         usage_insert_name(line));
}

/* Prints the message. If the name is suspect, that is the likely cause, so it is reported instead. */
static int refuse(const struct command_line *line, const char *message)
{
        if (line->program)
                return usage_refuse_missing_name(line);

        return tool_fail(EXIT_USAGE, "%s", message);
}

/* Returns the call that shows all options of this line's command. */
static const char *format_help_call(const struct command_line *line)
{
        const struct command *command = line->tool.command;

        if (!command)
                return "dlockctl --help";
        if (command->short_help)
                return phrase("dlockctl help --all %s", command->name);
        return phrase("dlockctl %s --help", command->name);
}

/* Returns the commands with this option, as in "lock, run or hold". Returns NULL if there are none. */
static const char *list_commands_with(const char *typed)
{
        const char *last = NULL;
        char *earlier = "";

        for (size_t i = 0; commands[i]; i++) {
                if (!options_include(commands[i], typed))
                        continue;
                if (last)
                        phrase_join(&earlier, ", ", last);
                last = commands[i]->name;
        }

        return last ? phrase_join(&earlier, " or ", last) : NULL;
}

int usage_refuse_option(const struct command_line *line, const char *typed)
{
        const char *owners = list_commands_with(typed);

        if (owners)
                return refuse(line, phrase("misplaced option %s: expected after %s", typed, owners));
        return refuse(line, phrase("unknown option %s: %s lists the options", typed, format_help_call(line)));
}

/* Returns the full name of an option of any command that begins with this name, or NULL. An exact match wins. */
static const char *find_in_any_command(const char *name)
{
        const struct command_option *option;
        const char *first_match = NULL;

        for (size_t at = 0; commands[at]; at++) {
                for (size_t i = 0; (option = options_at(commands[at], i)); i++) {
                        if (strcmp(option->value.name, name) == 0)
                                return option->value.name;
                        if (!first_match && text_after(option->value.name, name))
                                first_match = option->value.name;
                }
        }

        return first_match;
}

static bool begins_any_option(const struct command *command, const char *name)
{
        const struct command_option *option;

        for (size_t i = 0; (option = options_accepted_at(command, i)); i++)
                if (text_after(option->value.name, name))
                        return true;

        return false;
}

/* Returns the option of the command that is only a few typos away, or NULL. */
static const char *find_similar_option(const struct command *command, const char *name)
{
        struct suggest_guess guess = { .typed = name };
        const struct command_option *option;

        for (size_t i = 0; (option = options_accepted_at(command, i)); i++)
                suggest_compare(&guess, option->value.name);

        return guess.word;
}

int usage_refuse_long_option(const struct command_line *line, const char *name)
{
        const struct command *command = line->tool.command;

        /* If it abbreviated only one option, it would have been accepted. */
        if (begins_any_option(command, name))
                return refuse(line,
                              phrase("ambiguous option --%s: %s lists the options", name, format_help_call(line)));

        /* flock(1) has these names for --try. */
        if (TEXT_IS_ONE_OF(name, "nb", "nonblock", "nonblocking") && options_include(command, "--try"))
                return refuse(line, phrase("unknown option --%s: did you mean --try?", name));

        const char *misplaced = find_in_any_command(name);
        if (misplaced) {
                /* Some commands have their own advice for people who try --force. */
                if (strcmp(misplaced, "force") == 0 && command && command->force_refusal)
                        return refuse(line, command->force_refusal);
                return usage_refuse_option(line, phrase("--%s", misplaced));
        }

        const char *similar = find_similar_option(command, name);
        if (similar)
                return refuse(line, phrase("unknown option --%s: did you mean --%s?", name, similar));

        return usage_refuse_option(line, phrase("--%s", name));
}

int usage_refuse_missing_value(const struct command_line *line, const char *typed)
{
        return refuse(line, phrase("option %s needs a value: %s shows which", typed, format_help_call(line)));
}

int usage_refuse_needless_value(const struct command_line *line, const struct command_option *option)
{
        return refuse(line, phrase("option --%s takes no value", option->value.name));
}

int usage_refuse_operand_count(const struct command_line *line)
{
        const struct command *command = line->tool.command;
        const char *problem = line->count < command->operands_min ? "missing argument" : "too many arguments";
        char *message = phrase("%s for %s: expected dlockctl %s [OPTIONS]", problem, command->name, command->name);

        if (command->operands[0] != '\0')
                phrase_add(&message, " %s", command->operands);

        return refuse(line, message);
}

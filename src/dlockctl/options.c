/* options.c - reads the command line word by word. Begin with options_read(), at the end.
 *
 *   --json    run       --ttl 5s    backup     --    tar        -c .
 *   option    command   option      NAME             PROGRAM    its arguments, which are operands like those two
 *
 * options_table.c finds an option by its name, and options_value.c stores its value. usage.c explains most errors.
 * Nobody frees a phrase(). */
#include "options.h"

#include <string.h>

#include "base/alloc.h"
#include "base/text.h"
#include "usage.h"

/* Returns the command, or NULL. If it is not read yet, as in "--help run", this looks ahead for it. */
static const struct command *guess_command(const struct command_line *line)
{
        if (line->tool.command)
                return line->tool.command;

        for (char **word = line->next; *word; word++) {
                const struct command *command = command_find(*word);

                if (command)
                        return command;
        }

        return NULL;
}

const char *options_doubt_name(const struct command_line *line)
{
        if (!line->program)
                return NULL;
        /* "run -- backup /usr/bin/backup" names the lock after its program. */
        if (line->operands[1] && strcmp(basename(line->operands[1]), line->program) == 0)
                return NULL;

        return usage_insert_name(line);
}

/* --- options --- */

/* An option takes a value if the help has a word for that, such as TIME. */
static bool takes_value(const struct command_option *option)
{
        return option->word != NULL;
}

/* text is the option's value, or NULL if it has none. */
static int take_option(struct command_line *line, const struct command_option *option, const char *text)
{
        const struct command *command = line->tool.command ? line->tool.command : default_command;
        /* All commands have these letters, but in "sh -c" or "df -h" they are meant for the program. */
        const bool has_popular_letter = option->letter != '\0' && strchr("chVj", option->letter);

        if (has_popular_letter && usage_may_be_for_program(line))
                return usage_refuse_missing_name(line);

        if (strcmp(option->value.name, "help") == 0) {
                const bool wants_all = text_is_one_of("--all", (const char *const *)line->next);

                help_print(guess_command(line), /* all= */ wants_all);
                return EXIT_YES;
        }
        if (strcmp(option->value.name, "version") == 0) {
                (void)printf("dlockctl %s\n", dlock_version());
                return EXIT_YES;
        }

        ARRAY_RESERVE(line->typed_options, line->typed_capacity, line->typed_count + 1);
        line->typed_options[line->typed_count++] =
                (struct typed_option){ .option = option, .value = text, .begin = line->current, .end = line->next };

        line->tool.given |= options_given_bit(command, option);
        if (option->take)
                return option->take(line, option, text);
        return options_take_value(line, option, text);
}

static int take_option_with_next_word(struct command_line *line, const struct command_option *option, const char *typed)
{
        const char *value = *line->next;

        if (!value)
                return usage_refuse_missing_value(line, typed);

        line->next++;
        return take_option(line, option, value);
}

/* Reads "--json", "--ttl=5s" or "--ttl 5s". */
static int read_long_option(struct command_line *line, const char *word)
{
        const char *after_dashes = word + strlen("--");
        const char *name = phrase("%.*s", (int)strcspn(after_dashes, "="), after_dashes);
        const char *equals = strchr(word, '=');
        const struct command_option *option = options_find(line->tool.command, name);

        if (!option)
                return usage_refuse_long_option(line, name);
        if (equals && !takes_value(option))
                return usage_refuse_needless_value(line, option);

        if (equals)
                return take_option(line, option, equals + 1);
        if (takes_value(option) && !option->may_lack_value)
                return take_option_with_next_word(line, option, word);
        return take_option(line, option, NULL);
}

/* Reads "-j", "-jq", "-jt5s" or "-jt 5s". */
static int read_short_options(struct command_line *line, const char *word)
{
        for (const char *letter = word + 1; *letter != '\0'; letter++) {
                const struct command_option *option = options_find_letter(line->tool.command, *letter);
                const char *rest = letter + 1;

                if (!option)
                        return usage_refuse_option(line, phrase("-%c", *letter));
                if (takes_value(option) && rest[0] != '\0')
                        return take_option(line, option, rest);
                if (takes_value(option))
                        return take_option_with_next_word(line, option, word);

                const int code = take_option(line, option, NULL);
                if (code != OPTIONS_GO_ON)
                        return code;
        }

        return OPTIONS_GO_ON;
}

/* --- the command and its operands --- */

/* Replaces line->options by a struct with the defaults of this command. */
static void set_defaults(struct command_line *line, const struct command *command)
{
        free(line->options);
        line->options = alloc_zeroed(1, command->options_size + 1); /* the size is 0 for a command without options */
        if (command->defaults)
                memcpy(line->options, command->defaults, command->options_size);

        line->tool.options = line->options;
        line->tool.given = 0;
        /* An earlier --timeout stays. */
        if (line->tool.timeout_ms == 0)
                line->tool.timeout_ms = command->timeout_ms;
}

/* Until now, the line was taken for one of the default command, so that "dlockctl --problems" works. If it had such
 * options, the real command must have them too. */
static int check_early_options(const struct command_line *line)
{
        for (size_t i = 0; i < default_command->option_count; i++) {
                const struct command_option *option = &default_command->options[i];

                if (!(line->tool.given & options_given_bit(default_command, option)))
                        continue;

                const char *typed = phrase("--%s", option->value.name);
                if (!options_include(line->tool.command, typed))
                        return usage_refuse_option(line, typed);
        }

        return OPTIONS_GO_ON;
}

static int read_command(struct command_line *line, const char *name)
{
        line->only_operands = false; /* options may follow the command, even if "--" stood before it */
        line->tool.command = command_find(name);
        if (!line->tool.command) {
                /* The exit status of a usage error depends on the command. In "dlockctl typo run", guess_command()
                 * must not find "run", which has its own status. So help, which has the usual one, stands in. */
                line->tool.command = &help_command;
                return command_refuse_unknown(name);
        }

        const int code = check_early_options(line);
        if (code != OPTIONS_GO_ON)
                return code;

        /* The default command has its defaults already, and an early option may have changed them. */
        if (line->tool.command != default_command)
                set_defaults(line, line->tool.command);

        return OPTIONS_GO_ON;
}

/* The first operand may be a verb. In "job apply FILE...", files follow it instead of NAME and PROGRAM. */
static bool expects_file(const struct command_line *line)
{
        return command_takes_files(line->tool.command, line->operands[0]);
}

enum operand_role {
        OPERAND_PLAIN,
        OPERAND_NAME,
        OPERAND_PROGRAM,
};

static enum operand_role find_role_of_next_operand(const struct command_line *line)
{
        /* name_at and program_at count from 1, and are 0 for a command that starts no program. */
        const int position = line->count + 1;

        if (expects_file(line))
                return OPERAND_PLAIN;
        if (position == line->tool.command->name_at)
                return OPERAND_NAME;
        if (position == line->tool.command->program_at)
                return OPERAND_PROGRAM;
        return OPERAND_PLAIN;
}

static bool is_suspect_name(const struct command_line *line, const char *name)
{
        const struct command *command = line->tool.command;
        const bool follows_dashes = line->only_operands;

        return follows_dashes && command->is_misplaced_program && command->is_misplaced_program(&line->tool, name);
}

static void add_operand(struct command_line *line, char *word)
{
        switch (find_role_of_next_operand(line)) {
        case OPERAND_NAME:
                if (is_suspect_name(line, word))
                        line->program = word;
                line->only_operands = false; /* options may follow NAME */
                break;
        case OPERAND_PROGRAM:
                line->only_operands = true; /* the rest belongs to PROGRAM */
                break;
        case OPERAND_PLAIN:
                break;
        }

        line->operands[line->count++] = word;
}

/* An option that was pasted from a page may have another dash. */
static bool begins_with_dash(const char *word)
{
        static const char *const dashes[] = {
                "-", "\u2010", "\u2011", "\u2012", "\u2013", "\u2014", "\u2015", "\u2212"
        };

        for (size_t i = 0; i < ARRAY_SIZE(dashes); i++)
                if (text_after(word, dashes[i]))
                        return true;
        return false;
}

static bool may_begin_with_dash(const struct command_line *line, const char *word)
{
        if (line->only_operands)
                return true;
        if (line->tool.command && line->tool.command->takes_dash)
                return true;

        return expects_file(line) && strcmp(word, "-") == 0;
}

static int read_word(struct command_line *line)
{
        char *word = *line->next;

        line->current = line->next++;
        if (!line->only_operands) {
                if (strcmp(word, "--") == 0) {
                        line->only_operands = true;
                        return OPTIONS_GO_ON;
                }
                if (text_after(word, "--"))
                        return read_long_option(line, word);
                if (word[0] == '-' && word[1] != '\0')
                        return read_short_options(line, word);
        }

        if (begins_with_dash(word) && !may_begin_with_dash(line, word))
                return tool_fail(EXIT_USAGE,
                                 "invalid argument %s: expected '-' in an option, or -- before a name "
                                 "that begins with a dash",
                                 word);

        /* The first word that is no option is the command. The others are its operands. */
        if (!line->tool.command)
                return read_command(line, word);

        add_operand(line, word);
        return OPTIONS_GO_ON;
}

/* --- the whole line --- */

static int check_line(struct command_line *line)
{
        const struct command *command = line->tool.command;
        const int code = command->check ? command->check(line) : OPTIONS_GO_ON;

        if (code != OPTIONS_GO_ON)
                return code;
        if (line->count < command->operands_min || line->count > command->operands_max)
                return usage_refuse_operand_count(line);

        if (line->warning)
                tool_warn("%s", line->warning);
        return OPTIONS_GO_ON;
}

static int read_all_words(struct command_line *line)
{
        /* A line without a command means the default one, "status". */
        set_defaults(line, default_command);

        while (*line->next) {
                const int code = read_word(line);

                if (code != OPTIONS_GO_ON)
                        return code;
        }

        if (!line->tool.command)
                line->tool.command = default_command;
        return check_line(line);
}

int options_read(struct command_line *line, int argc, char **argv)
{
        char **words = argc > 0 ? argv + 1 : argv;

        *line = (struct command_line){
                .operands = alloc_zeroed((size_t)argc + 1, sizeof(*argv)),
                .words = words,
                .next = words,
        };

        const int code = read_all_words(line);
        if (code != EXIT_USAGE)
                return code;

        /* A command that passes on the exit status of its program has another one for a usage error. */
        const struct command *command = guess_command(line);
        if (command && command->usage_status != 0)
                return command->usage_status;

        return EXIT_USAGE;
}

void options_done(struct command_line *line)
{
        free(line->options);
        free(line->operands);
        free(line->typed_options);
}

/* options.c - reads the command line word by word. Begin with options_read(), at the end. A line has one of two
 * forms:
 *
 *   dlockctl [OPTIONS] [COMMAND] [OPTIONS and OPERANDS] [-- OPERANDS]
 *   dlockctl [OPTIONS] run [OPTIONS] [--] NAME [OPTIONS] [--] PROGRAM [ARGUMENTS]
 *
 * The second form is that of all commands that start a program. Options may follow NAME, even if "--" stood before
 * it. All words after PROGRAM belong to that program.
 *
 * A line without a command means "status". So --problems and --verbose of status (may_precede) are accepted before
 * any command is known. They are called "early options". If a command follows after all, it must have the option
 * too.
 *
 * People often forget NAME, as in "run -- sync -j". Then "sync" becomes the name, and -j an option of dlockctl. The
 * section "a forgotten name" explains how that is reported. */
#include "options.h"

#include <string.h>

#include "base/alloc.h"
#include "base/parse.h"
#include "base/text.h"
#include "duration.h"
#include "suggest.h"

/* --- the options of all commands --- */

/* Returns the command. If it is not read yet, as in "--help run", this looks ahead for it. NULL: there is none. */
static const struct command *guess_command(const struct command_line *line)
{
        const struct command *command = line->tool.command;

        for (char **word = line->next; !command && *word; word++)
                command = command_find(*word);
        return command;
}

static int count_word(char **words, const char *word)
{
        int count = 0;

        for (; *words; words++)
                count += strcmp(*words, word) == 0;
        return count;
}

static int print_help_or_version(struct command_line *line, const struct command_option *option,
                                 _unused_ const char *text)
{
        if (option->letter == 'V')
                (void)printf("dlockctl %s\n", dlock_version());
        else
                help_print(guess_command(line), count_word(line->next, "--all") > 0);
        return EXIT_YES;
}

#define IN(member) VALUE_IN(struct tool, member)
static const struct command_option common_options[] = {
        OPTION({ "server", VALUE_POINTER, IN(servers),
                 .expected = "the path of a socket, ssh://user@host, host:port or local" },
               "ADDRESS[,ADDRESS...]",
               "servers to try in turn: a socket's path, ssh://user@host, host:port, or local for the sockets in "
               "/run/dlock (default: $DLOCK_SERVER, else /etc/dlock/client.ini, else local)",
               .letter = 's', .is_in_tool = true, .complete = complete_servers),
        OPTION({ "client", VALUE_POINTER, IN(client) }, .is_in_tool = true, .letter = 'c', .word = "ID",
               "act as this client; '' gets a new id from the leader (default: "
               "$DLOCK_CLIENT, else an id kept for you)"),
        TIMEOUT_OPTION("how long to wait for an answer (default: 10s)"),
        OPTION({ "json", VALUE_FLAG, IN(json) }, .is_in_tool = true, .letter = 'j',
               .help = "print JSON, one object on a line"),
        OPTION({ "help", .kind = VALUE_FLAG }, .help = "show this help, or that of a command", 'h',
               .take = print_help_or_version),
        OPTION({ "version", .kind = VALUE_FLAG }, .help = "show the version", 'V', .take = print_help_or_version),
};

/* --- finding an option --- */

const struct command_option *options_at(const struct command *command, size_t index)
{
        /* index counts down with each option that is passed. A row without a name is no option: it only describes an
         * operand in the help. */
        for (size_t i = 0; command && i < command->option_count; i++)
                if (command->options[i].value.name && index-- == 0)
                        return &command->options[i];
        return index < ARRAY_SIZE(common_options) ? &common_options[index] : NULL;
}

/* As options_at, but while there is no command yet, the list begins with the early options. */
static const struct command_option *accepted_at(const struct command *command, size_t index)
{
        for (size_t i = 0; !command && i < status_command.option_count; i++)
                if (status_command.options[i].may_precede && index-- == 0)
                        return &status_command.options[i];
        return options_at(command, index);
}

/* If an abbreviation fits several options, the one from the oldest version wins. So a new option breaks no script. */
const struct command_option *options_find(const struct command *command, const char *name)
{
        const struct command_option *option, *oldest = NULL;
        bool is_ambiguous = false;

        for (size_t i = 0; (option = accepted_at(command, i)); i++) {
                if (strcmp(option->value.name, name) == 0)
                        return option;
                if (!text_after(option->value.name, name))
                        continue;
                if (!oldest || option->since < oldest->since) {
                        oldest = option;
                        is_ambiguous = false;
                } else if (option->since == oldest->since && strcmp(option->value.name, oldest->value.name) != 0) {
                        is_ambiguous = true;
                }
        }
        return is_ambiguous ? NULL : oldest;
}

/* As options_find, but takes no abbreviation. */
static const struct command_option *find_exact(const struct command *command, const char *name)
{
        const struct command_option *option = options_find(command, name);

        return option && strcmp(option->value.name, name) == 0 ? option : NULL;
}

/* Many options are also good names for a lock, such as "shared" or "server=web1". So a word counts only if its
 * option takes a duration, or if it has a value and its option is specific to the command (not is_in_tool). */
bool options_lacks_dashes(const struct command *command, const char *word)
{
        const struct command_option *option = find_exact(command, phrase("%.*s", (int)strcspn(word, "="), word));

        return option && (option->value.kind == VALUE_DURATION || (!option->is_in_tool && strchr(word, '=')));
}

const struct command_option *options_find_letter(const struct command *command, char letter)
{
        const struct command_option *option;

        for (size_t i = 0; (option = options_at(command, i)); i++)
                if (option->letter == letter)
                        break;
        return option;
}

/* Returns the bit of tool->given that stands for this option, or 0 if the option is not in the command's own table. */
static uint64_t given_bit_of(const struct command *command, const struct command_option *option)
{
        for (size_t i = 0; command && i < command->option_count; i++)
                if (&command->options[i] == option)
                        return UINT64_C(1) << i;
        return 0;
}

bool options_is_given(const struct tool *tool, const char *name)
{
        return tool->given & given_bit_of(tool->command, options_find(tool->command, name));
}

/* typed: "-q" or "--quiet". */
static bool has_option(const struct command *command, const char *typed)
{
        return typed[1] == '-' ? find_exact(command, typed + 2) : options_find_letter(command, typed[1]);
}

/* --- a forgotten name --- */

/* A name is suspect if it follows "--" and looks like a program. note_name_or_program() stores it in line->program.
 * The words after it were then probably meant for that program, so an error in them is reported as a missing name:
 *
 *   run -- ls --color      dlockctl has no such option
 *   run -- sync            an operand is missing
 *   run -- sh -c date      dlockctl has -c too, but it is more likely that of sh
 *
 * A line without an error is accepted, even with a suspect name. */

/* Returns "dlockctl run NAME -- sync -j" for the line "run -- sync -j". */
static const char *format_line_with_name(const struct command_line *line)
{
        const char *synopsis = line->tool.command->operands; /* its first word goes before the first "--" */
        char *text = phrase("dlockctl");

        for (char **word = line->words; *word; word++) {
                if (synopsis && strcmp(*word, "--") == 0) {
                        phrase_add(&text, " %.*s", (int)strcspn(synopsis, " "), synopsis);
                        synopsis = NULL;
                }
                phrase_add(&text, " %s", words_quote(*word));
        }
        return text;
}

static int refuse_missing_name(const struct command_line *line)
{
        return tool_fail(EXIT_USAGE, "the name of the %s is missing: expected %s", line->tool.command->noun,
                         format_line_with_name(line));
}

/* Prints a usage error. If the name seems to be forgotten, that is the likely cause, so it is reported instead. */
#define REFUSE(line, ...) ((line)->program ? refuse_missing_name(line) : tool_fail(EXIT_USAGE, __VA_ARGS__))

/* True if an option that dlockctl knows was probably meant for the program. That is not so in a line with a second
 * "--", such as "run -- sync -j -- true". There, the user has marked where the program begins. */
static bool may_be_for_program(const struct command_line *line)
{
        return line->program && count_word(line->words, "--") < 2;
}

const char *options_doubt_name(const struct command_line *line)
{
        /* "run -- backup /usr/bin/backup" names the lock after its program. */
        if (!line->program || (line->operands[1] && strcmp(basename(line->operands[1]), line->program) == 0))
                return NULL;
        return format_line_with_name(line);
}

/* --- wrong options --- */

/* The arguments that show all options of this command. */
static const char *help_words(const struct command_line *line)
{
        if (!line->tool.command)
                return "--help";
        return phrase(line->tool.command->short_help ? "help --all %s" : "%s --help", line->tool.command->name);
}

/* Names the commands that have the option. */
static int refuse_option(const struct command_line *line, const char *typed)
{
        const char *last = NULL;
        char *others = "";

        for (size_t at = 0; commands[at]; at++) {
                if (!has_option(commands[at], typed))
                        continue;
                if (last)
                        phrase_join(&others, ", ", last);
                last = commands[at]->name;
        }
        if (!last)
                return REFUSE(line, "unknown option %s: dlockctl %s lists the options", typed, help_words(line));
        return REFUSE(line, "misplaced option %s: expected after %s%s%s", typed, others, *others ? " or " : "", last);
}

/* Returns the full name of an option of any command that begins with this name, or NULL. An exact match wins. */
static const char *find_in_any_command(const char *name)
{
        const struct command_option *option;
        const char *found = NULL;

        for (size_t at = 0; commands[at]; at++)
                for (size_t i = 0; (option = options_at(commands[at], i)); i++)
                        if (text_after(option->value.name, name) && (!found || strcmp(option->value.name, name) == 0))
                                found = option->value.name;
        return found;
}

/* Explains why options_find() has failed: the name is ambiguous, mistyped, or belongs to another command. */
static int refuse_long_option(const struct command_line *line, const char *name)
{
        const struct command *command = line->tool.command;
        const char *misplaced = find_in_any_command(name);
        const struct command_option *option;
        struct suggest_guess guess = { .typed = name };

        for (size_t i = 0; (option = accepted_at(command, i)); i++) {
                if (text_after(option->value.name, name))
                        return REFUSE(line, "ambiguous option --%s: dlockctl %s lists the options", name,
                                      help_words(line));
                suggest_compare(&guess, option->value.name);
        }
        /* flock(1) has these names for --try. */
        if (TEXT_IS_ONE_OF(name, "nb", "nonblock", "nonblocking") && has_option(command, "--try"))
                return REFUSE(line, "unknown option --%s: did you mean --try?", name);
        if (!misplaced && guess.word)
                return REFUSE(line, "unknown option --%s: did you mean --%s?", name, guess.word);
        if (misplaced && strcmp(misplaced, "force") == 0 && command && command->force_refusal)
                return REFUSE(line, "%s", command->force_refusal);
        return refuse_option(line, phrase("--%s", misplaced ?: name));
}

/* --- options and their values --- */

bool options_has_weeks(const char *word)
{
        return strchr(word, 'w');
}

int options_take_value(struct command_line *line, const struct command_option *option, const char *text)
{
        const struct value *value = &option->value;
        const char *next = *line->next;
        char both[64], expected[VALUE_EXPECTED_BYTES];
        bool is_duration = value->kind == VALUE_DURATION;

        if (!text)
                text = "yes";
        /* In "--ttl 5 min", the duration arrives as two words. "min" must not become the name of a lock. */
        if (is_duration && next && snprintf(both, sizeof(both), "%s %s", text, next) < (int)sizeof(both) &&
            parse_duration_ms(both, &(uint64_t){ 0 }) && !options_has_weeks(next))
                return tool_fail(EXIT_USAGE,
                                 "--%s %s: expected quotes around a duration with a space, or -- before a "
                                 "lock name such as %s",
                                 value->name, both, next);
        if (value->kind == VALUE_POINTER && value->expected && !*text)
                return tool_fail(EXIT_USAGE, "option --%s has an empty value: expected %s", value->name,
                                 value->expected);
        if (value_parse(value, text, option->is_in_tool ? &line->tool : line->options)) {
                if (is_duration)
                        line->warning = duration_doubt(value, text, next) ?: line->warning;
                return OPTIONS_GO_ON;
        }
        if (may_be_for_program(line))
                return refuse_missing_name(line);
        return tool_fail(EXIT_USAGE, "invalid --%s %s: expected %s%s", value->name, *text ? text : "''",
                         value_describe(value, expected), is_duration ? duration_hint(option, text) : "");
}

static int take_option(struct command_line *line, const struct command_option *option, const char *text)
{
        /* All commands have these letters, but in "sh -c" or "df -h" they are meant for the program. */
        if (may_be_for_program(line) && option->letter && strchr("chVj", option->letter))
                return refuse_missing_name(line);
        line->tool.given |= given_bit_of(line->tool.command ?: &status_command, option);
        return option->take ? option->take(line, option, text) : options_take_value(line, option, text);
}

static int take_next_word(struct command_line *line, const struct command_option *option)
{
        if (*line->next)
                return take_option(line, option, *line->next++);
        return REFUSE(line, "option %s needs a value: dlockctl %s shows which", line->next[-1], help_words(line));
}

/* word: "ttl" or "ttl=5s". */
static int read_long_option(struct command_line *line, const char *word)
{
        const char *equals = strchr(word, '='), *name = phrase("%.*s", (int)strcspn(word, "="), word);
        const struct command_option *option = options_find(line->tool.command, name);

        if (!option)
                return refuse_long_option(line, name);
        if (equals && !option->word)
                return REFUSE(line, "option --%s takes no value", option->value.name);
        /* An option takes a value if it has a word for it in the help, such as TIME. */
        if (!equals && option->word && !option->may_lack_value)
                return take_next_word(line, option);
        return take_option(line, option, equals ? equals + 1 : NULL);
}

/* Letters may share a dash, and a value may follow its letter at once. */
static int read_short_options(struct command_line *line, const char *letters)
{
        int code = OPTIONS_GO_ON;

        for (; *letters && code == OPTIONS_GO_ON; letters++) {
                const struct command_option *option = options_find_letter(line->tool.command, *letters);

                if (!option)
                        return refuse_option(line, phrase("-%c", *letters));
                if (option->word)
                        return letters[1] ? take_option(line, option, letters + 1) : take_next_word(line, option);
                code = take_option(line, option, NULL);
        }
        return code;
}

/* --- the command and its operands --- */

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

static void set_defaults(struct command_line *line, const struct command *command)
{
        line->tool.given = 0;
        free(line->options);
        line->tool.options = line->options = alloc_zeroed(1, command->options_size + 1);
        if (command->defaults)
                memcpy(line->options, command->defaults, command->options_size);
        if (line->tool.timeout_ms == 0)
                line->tool.timeout_ms = command->timeout_ms;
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
        /* So far, tool.given has a bit for each early option. The real command must have these options too. */
        for (size_t i = 0; i < status_command.option_count; i++) {
                const char *option = phrase("--%s", status_command.options[i].value.name);

                if ((line->tool.given >> i & 1) && !has_option(line->tool.command, option))
                        return refuse_option(line, option);
        }
        /* The defaults of status are set already, and an early option may have changed them. */
        if (line->tool.command != &status_command)
                set_defaults(line, line->tool.command);
        return OPTIONS_GO_ON;
}

/* For the second form of a line, name_at and program_at say which operands are NAME and PROGRAM. They count from 1,
 * and are 0 for other commands. */
static void note_name_or_program(struct command_line *line, char *word)
{
        const struct command *command = line->tool.command;
        const bool follows_dashes = line->only_operands;

        if (line->count == command->name_at) {
                if (follows_dashes && command->is_misplaced_program && command->is_misplaced_program(&line->tool, word))
                        line->program = word;
                line->only_operands = false; /* options may follow NAME */
        }
        if (line->count == command->program_at)
                line->only_operands = true; /* the rest belongs to PROGRAM */
}

/* The first word that is no option is the command. The others are its operands. */
static int read_command_or_operand(struct command_line *line, char *word)
{
        const struct command *command = line->tool.command;
        /* The first operand may be a verb. In "job apply FILE...", files follow it instead of NAME and PROGRAM. */
        const bool is_file = command_takes_files(command, line->operands[0]);
        const bool may_have_dash = (command && command->takes_dash) || (is_file && strcmp(word, "-") == 0);

        if (!line->only_operands && !may_have_dash && begins_with_dash(word))
                return tool_fail(EXIT_USAGE,
                                 "invalid argument %s: expected '-' in an option, or -- before a name "
                                 "that begins with a dash",
                                 word);
        if (!command)
                return read_command(line, word);
        line->operands[line->count++] = word;
        if (!is_file)
                note_name_or_program(line, word);
        return OPTIONS_GO_ON;
}

static int read_word(struct command_line *line)
{
        char *word = *line->next++;

        if (line->only_operands || word[0] != '-' || !word[1])
                return read_command_or_operand(line, word);
        if (word[1] != '-')
                return read_short_options(line, word + 1);
        if (word[2])
                return read_long_option(line, word + 2);
        line->only_operands = true; /* the word is "--" */
        return OPTIONS_GO_ON;
}

static int check_line(struct command_line *line)
{
        const struct command *command = line->tool.command;
        int code = command->check ? command->check(line) : OPTIONS_GO_ON;

        if (code != OPTIONS_GO_ON || (line->count >= command->operands_min && line->count <= command->operands_max))
                return code;
        return REFUSE(line, "%s for %s: expected dlockctl %s [OPTIONS]%s%s",
                      line->count < command->operands_min ? "missing argument" : "too many arguments", command->name,
                      command->name, *command->operands ? " " : "", command->operands);
}

int options_read(struct command_line *line, int argc, char **argv)
{
        int code = OPTIONS_GO_ON;

        *line = (struct command_line){ .operands = alloc_zeroed((size_t)argc + 1, sizeof(*argv)) };
        line->words = line->next = argv + (argc > 0);
        /* A line without a command means "status". */
        set_defaults(line, &status_command);
        while (code == OPTIONS_GO_ON && *line->next)
                code = read_word(line);
        if (code == OPTIONS_GO_ON) {
                line->tool.command = line->tool.command ?: &status_command;
                code = check_line(line);
        }
        if (code == OPTIONS_GO_ON && line->warning)
                tool_warn("%s", line->warning);
        /* Some commands have their own exit status for a usage error. */
        const struct command *command = guess_command(line);
        return code == EXIT_USAGE && command && command->usage_status ? command->usage_status : code;
}

void options_done(struct command_line *line)
{
        free(line->options);
        free(line->operands);
}

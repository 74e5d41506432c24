#include "meant_run.h"

#include <string.h>

#include "base/parse.h"
#include "base/text.h"
#include "dlockctl/lease/waiting.h"
#include "dlockctl/retype.h"
#include "dlockctl/suggest.h"

static bool is_command(const char *word)
{
        return suggest_is_program(word) || suggest_is_shell_line(word);
}

/* Returns the place of this operand among all words of the line. */
static char **find_word(const struct command_line *line, int operand)
{
        char **word = line->words;

        while (*word != line->operands[operand])
                word++;
        return word;
}

/* Returns the index of the operand that follows the first "--", or else 1. */
static int find_marked_operand(const struct command_line *line)
{
        for (int i = 0; i < line->count; i++)
                if (strcmp(find_word(line, i)[-1], "--") == 0)
                        return i;
        return 1;
}

/* Without "--", the parser has also taken the options after the program. In "lock db sh -c date --wait", the letter
 * is meant for the program, and the long option for dlockctl. */
static bool is_for_run(const struct typed_option *typed, char **program)
{
        const char *name = typed->option->value.name;

        if (typed->begin > program && !text_after(*typed->begin, "--"))
                return false;
        /* run refuses these two, although they are common options. */
        return !TEXT_IS_ONE_OF(name, "client", "json") && options_include(command_find("run"), phrase("--%s", name));
}

static bool is_argument(const struct command_line *line, char **program, char **word)
{
        for (size_t i = 0; i < line->typed_count; i++) {
                const struct typed_option *typed = &line->typed_options[i];

                if (word >= typed->begin && word < typed->end)
                        return !is_for_run(typed, program);
        }
        return true;
}

static const char *format_command(const struct command_line *line, char **program)
{
        char *arguments = "";

        for (char **word = program + 1; *word; word++)
                if (is_argument(line, program, word))
                        phrase_add(&arguments, " %s", words_quote(*word));

        if (suggest_is_program(*program))
                return phrase(" %s%s", words_quote(*program), arguments);
        /* sh would ignore arguments that stand after its line. */
        return retype_words((char *[]){ "sh", "-c", phrase("%s%s", *program, arguments), NULL });
}

/* True for a name that could be taken for an option, or for the time of a --wait before it. */
static bool needs_dashes(const char *lock)
{
        return lock[0] == '-' || TEXT_IS_ONE_OF(lock, "forever", "infinity") ||
               parse_duration_ms(lock, &(uint64_t){ 0 });
}

/* The first lock_count operands are locks, and the command follows them. */
static const char *format_run(const struct command_line *line, int lock_count)
{
        char **program = find_word(line, lock_count);
        char *text = phrase("dlockctl run");

        for (size_t i = 0; i < line->typed_count; i++)
                if (is_for_run(&line->typed_options[i], program))
                        phrase_add(&text, "%s", retype_option(&line->typed_options[i]));
        for (int i = 1; i < lock_count; i++)
                phrase_add(&text, " --also %s", words_quote(line->operands[i]));
        if (needs_dashes(line->operands[0]))
                phrase_add(&text, " --");

        return phrase_add(&text, " %s --%s", words_quote(line->operands[0]), format_command(line, program));
}

int meant_run_check(const struct command_line *line)
{
        if (line->count < 2)
                return OPTIONS_GO_ON;

        const int marked = find_marked_operand(line);
        /* After "lock --", a script means all words as names. */
        const bool marks_command = marked > 0 && is_command(line->operands[marked]);
        const int lock_count = marks_command ? marked : 1;
        const char *word = line->operands[lock_count];
        const char *kind = suggest_is_program(word) ? "program" : "command";

        if (waiting_is_watched(&line->tool) && is_command(line->operands[1]))
                return tool_fail(EXIT_USAGE, "%s is a %s: expected %s, or --exact-name for a lock of that name",
                                 words_quote(word), kind, format_run(line, lock_count));
        if (marks_command)
                tool_warn("warning: the %s %s is taken as the name of a lock; to run it, write: %s", kind,
                          words_quote(word), format_run(line, lock_count));
        return OPTIONS_GO_ON;
}

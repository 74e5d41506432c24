/* correction.c - puts the parts of a "job add" together again. */
#include "correction.h"

#include <string.h>

#include "dlockctl/tool.h"

const char *correction_quote(const char *const *words)
{
        char *text = "";

        for (size_t i = 0; words[i]; i++)
                phrase_join(&text, " ", words_quote(words[i]));

        return text;
}

const char *correction_shell_line(const struct typed_command *typed, const struct job_command *command)
{
        return command->line ? command->line : correction_quote(typed->words);
}

const char *correction_format_as(const struct typed_command *typed, const char *user, const char *command)
{
        const char *operands = phrase("%s %s", words_quote(typed->job_name), words_quote(typed->schedule));
        const char *options = typed->options;

        if (strcmp(user, "root") != 0)
                options = phrase(" --user %s%s", words_quote(user), options);

        /* A name that looks like an option needs a "--" of its own. */
        if (typed->job_name[0] == '-')
                return phrase("dlockctl job add%s -- %s -- %s", options, operands, command);
        return phrase("dlockctl job add %s%s -- %s", operands, options, command);
}

const char *correction_format(const struct typed_command *typed, const char *command)
{
        return correction_format_as(typed, typed->user->pw_name, command);
}

#include "retype.h"

#include <string.h>

static const struct typed_option *typed_options;
static size_t typed_count;

void retype_begin(const struct command_line *line)
{
        typed_options = line->typed_options;
        typed_count = line->typed_count;
}

const char *retype_as_option(const char *word)
{
        const char *equals = strchr(word, '=');

        if (!equals)
                return phrase("--%s", word);
        return phrase("--%.*s=%s", (int)(equals - word), word, words_quote(equals + 1));
}

const char *retype_words(char *const *words)
{
        char *text = "";

        for (size_t i = 0; words[i]; i++)
                phrase_add(&text, " %s", words_quote(words[i]));
        return text;
}

const char *retype_option(const struct typed_option *typed)
{
        const char *name = typed->option->value.name;

        if (!typed->value)
                return phrase(" --%s", name);
        if (typed->option->may_lack_value)
                return phrase(" --%s=%s", name, words_quote(typed->value));
        return phrase(" --%s %s", name, words_quote(typed->value));
}

const char *retype_options_named(const char *name)
{
        char *text = "";

        for (size_t i = 0; i < typed_count; i++)
                if (strcmp(typed_options[i].option->value.name, name) == 0)
                        phrase_add(&text, "%s", retype_option(&typed_options[i]));
        return text;
}

const char *retype_options_except(const char *name)
{
        char *text = "";

        for (size_t i = 0; i < typed_count; i++)
                if (strcmp(typed_options[i].option->value.name, name) != 0)
                        phrase_add(&text, "%s", retype_option(&typed_options[i]));
        return text;
}

const char *retype_options(void)
{
        return retype_options_except("");
}

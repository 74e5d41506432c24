/* key_lines.c - searches a text for a line NAME=VALUE. */
#include "key_lines.h"

#include <string.h>

#include "base/parse.h"
#include "base/phrase.h"
#include "base/text.h"

static const char *skip_blanks(const char *text)
{
        return text + strspn(text, " \t");
}

/* Returns NULL if the line does not set this name. */
static const char *find_value_on_line(const char *line, const char *name)
{
        const char *after_name = text_after(skip_blanks(line), name);

        if (!after_name)
                return NULL;

        const char *separator = skip_blanks(after_name);
        if (*separator != '=' && *separator != ':')
                return NULL;
        return skip_blanks(separator + 1);
}

const char *fields_find(const char *text, const char *name)
{
        for (;;) {
                const char *value = find_value_on_line(text, name);
                const char *line_end = strchr(text, '\n');

                if (value || !line_end)
                        return value;
                text = line_end + 1;
        }
}

const char *fields_get(const char *text, const char *name)
{
        const char *value = fields_find(text, name);

        return value ? phrase("%.*s", (int)strcspn(value, "\n"), value) : "";
}

uint64_t fields_get_number(const char *text, const char *name)
{
        uint64_t number;

        return parse_u64(fields_get(text, name), &number) ? number : 0;
}

#include "fields.h"

#include <string.h>

#include "base/phrase.h"

/* The value on this line if it is that of name; NULL: it is not. */
static const char *value_on(const char *line, const char *name)
{
        size_t length = strlen(name);

        line += strspn(line, " \t");
        if (strncmp(line, name, length) != 0)
                return NULL;
        line += length + strspn(line + length, " \t");
        return *line == '=' || *line == ':' ? line + 1 + strspn(line + 1, " \t") : NULL;
}

static const char *find_value(const char *text, const char *name)
{
        const char *value;

        while (!(value = value_on(text, name)) && (text = strchr(text, '\n')))
                text++;
        return value;
}

bool fields_has(const char *text, const char *name)
{
        return find_value(text, name);
}

const char *fields_get(const char *text, const char *name)
{
        const char *value = find_value(text, name);

        return value ? phrase("%.*s", (int)strcspn(value, "\n"), value) : "";
}

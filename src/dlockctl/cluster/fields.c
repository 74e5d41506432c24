#include "fields.h"

#include <stdio.h>
#include <string.h>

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

static const char *next_line(const char *line)
{
        line = strchrnul(line, '\n');
        return line + (*line == '\n');
}

bool fields_get(const char *text, const char *name, char *buffer, size_t size)
{
        buffer[0] = 0;
        for (const char *line = text; *line; line = next_line(line)) {
                const char *value = value_on(line, name);

                if (!value)
                        continue;
                (void)snprintf(buffer, size, "%.*s", (int)strcspn(value, "\n"), value);
                return true;
        }
        return false;
}

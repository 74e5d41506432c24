#include "config/table.h"

#include <stdarg.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

bool ini_refuse(char problem[READER_ERROR_BYTES], const char *format, ...)
{
        va_list values;

        va_start(values, format);
        (void)vsnprintf(problem, READER_ERROR_BYTES, format, values);
        va_end(values);
        return false;
}

static bool take_section(void *user, const char *section, char problem[READER_ERROR_BYTES])
{
        const struct ini_table *table = user;
        const struct value *key, *last = table->keys;

        for (key = table->keys; key->name; last = key++)
                if (strcasecmp(key->section, section) == 0)
                        return true;
        (void)ini_refuse(problem, "unknown section [%.60s]: expected [%s]", section, table->keys->section);
        for (key = table->keys + 1; key <= last; key++)
                if (strcmp(key->section, key[-1].section) != 0)
                        text_add(problem, READER_ERROR_BYTES, "%s[%s]",
                                 strcmp(key->section, last->section) == 0 ? table->before_last : ", ", key->section);
        return false;
}

static bool take_value(void *user, unsigned line, const char *section, const char *name, const char *text,
                       char problem[READER_ERROR_BYTES])
{
        const struct ini_table *table = user;
        const struct value *first = table->keys, *end;

        while (first->name && strcasecmp(first->section, section) != 0)
                first++;
        for (end = first; end->name && strcmp(end->section, first->section) == 0; end++)
                if (strcasecmp(end->name, name) == 0)
                        return table->take(table->user, line, end, text, problem);
        (void)ini_refuse(problem, "unknown key %.60s in [%.60s]: expected %s", name, section,
                         first < end ? first->name : "");
        for (const struct value *key = first + 1; key < end; key++)
                text_add(problem, READER_ERROR_BYTES, "%s%s", key + 1 == end ? table->before_last : ", ", key->name);
        return false;
}

int ini_read_table(FILE *file, const char *path, struct ini_table table, char error[READER_ERROR_BYTES])
{
        return ini_read(file, path, &(struct reader_target){ take_section, take_value, &table }, error);
}

/* table.c - looks up the sections and keys of an ini file in a table, and lists the known ones after a mistake. */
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
        const struct value *keys = table->keys;
        size_t count = 0;

        for (; keys[count].name; count++)
                if (strcasecmp(keys[count].section, section) == 0)
                        return true;

        (void)ini_refuse(problem, "unknown section [%.60s]: expected [%s]", section, keys[0].section);
        /* Each further section is named once, at its first key. */
        for (size_t i = 1; i < count; i++) {
                const char *before = strcmp(keys[i].section, keys[count - 1].section) == 0 ? table->before_last : ", ";

                if (strcmp(keys[i].section, keys[i - 1].section) != 0)
                        text_add(problem, READER_ERROR_BYTES, "%s[%s]", before, keys[i].section);
        }
        return false;
}

static bool take_value(void *user, unsigned line, const char *section, const char *name, const char *text,
                       char problem[READER_ERROR_BYTES])
{
        const struct ini_table *table = user;
        const struct value *keys = table->keys; /* becomes the first key of this section */
        size_t count = 0;

        while (keys->name && strcasecmp(keys->section, section) != 0)
                keys++;
        for (; keys[count].name && strcmp(keys[count].section, keys->section) == 0; count++)
                if (strcasecmp(keys[count].name, name) == 0)
                        return table->take(table->user, line, &keys[count], text, problem);

        (void)ini_refuse(problem, "unknown key %.60s in [%.60s]: expected %s", name, section,
                         count > 0 ? keys->name : "");
        for (size_t i = 1; i < count; i++)
                text_add(problem, READER_ERROR_BYTES, "%s%s", i == count - 1 ? table->before_last : ", ", keys[i].name);
        return false;
}

int ini_read_table(FILE *file, const char *path, struct ini_table table, char error[READER_ERROR_BYTES])
{
        return ini_read(file, path, &(struct reader_target){ take_section, take_value, &table }, error);
}

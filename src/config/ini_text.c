/* ini_text.c - lets the ordinary reader of ini files find the line of a key, and then copies the text line by line. */
#include "config/ini_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "config/reader.h"

/* --- finding a key. The reader goes on while its callbacks return true. --- */

static bool ignore_section(_unused_ void *user, _unused_ const char *section, _unused_ char problem[READER_ERROR_BYTES])
{
        return true;
}

static bool note_key_line(void *user, unsigned line, const char *section, const char *name, _unused_ const char *value,
                          _unused_ char problem[READER_ERROR_BYTES])
{
        struct ini_place *place = user;

        if (place->key_line != INI_TEXT_NO_LINE && place->next_key_line == INI_TEXT_NO_LINE)
                place->next_key_line = line;
        if (strcasecmp(section, place->section) != 0)
                return true;
        if (place->section_line == INI_TEXT_NO_LINE)
                place->section_line = line;
        if (strcasecmp(name, place->name) == 0)
                place->key_line = line;
        return true;
}

struct ini_place ini_text_find(char *text, const char *section, const char *name)
{
        _cleanup_fclose_ FILE *stream = fmemopen(text, strlen(text), "r");
        struct ini_place place = { .section = section, .name = name };
        struct reader_target target = { .section = ignore_section, .value = note_key_line, .user = &place };
        char error[READER_ERROR_BYTES];

        if (stream)
                (void)ini_read(stream, "", &target, error);
        return place;
}

/* --- setting it --- */

/* Returns false for an empty line, a comment and the heading of a section. */
static bool has_value(const char *line)
{
        const char *start = line + strspn(line, " \t");
        const bool is_empty = *start == '\0' || *start == '\r' || *start == '\n';
        const bool is_comment = *start == ';' || *start == '#';

        /* An IPv6 address begins with "[" like a heading, but has a colon before its "]". */
        if (*start == '[')
                return start[strcspn(start, ":]")] == ':';

        return !is_empty && !is_comment;
}

static bool belongs_to_old_value(const struct ini_place *place, unsigned number, const char *line)
{
        if (place->key_line == INI_TEXT_NO_LINE || number < place->key_line)
                return false;
        if (place->next_key_line != INI_TEXT_NO_LINE && number >= place->next_key_line)
                return false;

        return has_value(line);
}

static size_t length_with_newline(const char *line)
{
        size_t length = strcspn(line, "\r\n");

        if (strncmp(line + length, "\r\n", 2) == 0)
                return length + 2;
        return line[length] ? length + 1 : length;
}

char *ini_text_set(const char *text, const struct ini_place *place, const char *value)
{
        const unsigned insert_at = place->key_line != INI_TEXT_NO_LINE ? place->key_line : place->section_line;
        const char *line = text;
        char *result = NULL;
        size_t size;

        FILE *out = open_memstream(&result, &size);
        if (!out)
                abort();

        for (unsigned number = 1; *line != '\0'; number++) {
                const size_t length = length_with_newline(line);

                if (number == insert_at)
                        (void)fprintf(out, "%s = %s\n", place->name, value);
                if (!belongs_to_old_value(place, number, line))
                        (void)fwrite(line, 1, length, out);
                line += length;
        }

        if (insert_at == INI_TEXT_NO_LINE)
                (void)fprintf(out, "\n[%s]\n%s = %s\n", place->section, place->name, value);

        if (fclose(out) != 0)
                abort();
        return result;
}

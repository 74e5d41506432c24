#include "format/line.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/parse.h"

void line_put(struct bytes *text, const char *piece)
{
        bytes_put(text, piece, strlen(piece));
}

void line_printf(struct bytes *text, const char *format, ...)
{
        va_list values;

        va_start(values, format);
        const int size = vsnprintf(NULL, 0, format, values);
        va_end(values);
        assert(size >= 0);

        va_start(values, format);
        (void)vsnprintf((char *)bytes_reserve(text, (size_t)size + 1), (size_t)size + 1, format, values);
        va_end(values);
        text->size += (size_t)size;
}

bool line_next(const char **text, char separator, struct line *ret_line)
{
        const char *end = *text ? strchr(*text, '\n') : NULL;

        if (!end)
                return false;
        *ret_line = (struct line){ .next = *text, .separator = separator };
        *text = end + 1;
        return true;
}

bool line_has_field(const struct line *line)
{
        return line->next && !line->bad;
}

void line_read_text(struct line *line, char *field, size_t size)
{
        const char ends[] = { line->separator, '\n', 0 };
        size_t length = line->next ? strcspn(line->next, ends) : 0;

        field[0] = 0;
        if (!line_has_field(line) || length >= size) {
                line->bad = true;
                return;
        }
        (void)memcpy(field, line->next, length);
        field[length] = 0;
        line->next = line->next[length] == line->separator ? line->next + length + 1 : NULL;
}

void line_read_optional(struct line *line, char *field, size_t size)
{
        line_read_text(line, field, size);
        if (strcmp(field, "-") == 0)
                field[0] = 0;
}

uint64_t line_read_number(struct line *line)
{
        uint64_t number = 0;
        char digits[24];

        line_read_text(line, digits, sizeof(digits));
        if (!parse_u64(digits, &number))
                line->bad = true;
        return line->bad ? 0 : number;
}

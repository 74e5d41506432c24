#include "difference.h"

#include <stdio.h>
#include <string.h>

/* How many bytes are shown before and after a difference. */
#define CONTEXT 40
/* An escaped byte takes up to four characters. */
#define EXCERPT_SIZE (2 * CONTEXT * 4 + 1)

/* Writes the beginning of the text, up to the end of its line, so that each byte is visible. */
static const char *format_excerpt(const char *text, char excerpt[static EXCERPT_SIZE])
{
        char *end = excerpt;

        *end = 0;
        for (size_t i = 0; i < 2 * CONTEXT && text[i] != 0; i++) {
                const unsigned char byte = (unsigned char)text[i];

                if (byte == '\n') {
                        (void)strcpy(end, "\\n");
                        break;
                }
                if (byte < ' ' || byte > '~')
                        end += sprintf(end, "\\x%02x", byte);
                else
                        end += sprintf(end, "%c", byte);
        }
        return excerpt;
}

const char *difference_describe(const char *left, const char *right)
{
        static char description[2 * EXCERPT_SIZE + 128];
        char left_excerpt[EXCERPT_SIZE], right_excerpt[EXCERPT_SIZE];
        size_t offset = 0, line = 1, line_offset = 0, shown_offset;

        for (; left[offset] != 0 && left[offset] == right[offset]; offset++)
                if (left[offset] == '\n') {
                        line++;
                        line_offset = offset + 1;
                }
        shown_offset = offset - line_offset > CONTEXT ? offset - CONTEXT : line_offset;
        (void)snprintf(description, sizeof(description),
                       "first difference at line %zu, column %zu:\n  left:  \"%s\"\n  right: \"%s\"\n", line,
                       offset - line_offset + 1, format_excerpt(left + shown_offset, left_excerpt),
                       format_excerpt(right + shown_offset, right_excerpt));
        return description;
}

void difference_compare_texts(const char *file, int line, const char *source, const char *left, const char *right)
{
        if (!left || !right)
                _ck_assert_failed(file, line, source, "%s: the %s side is NULL", source, left ? "right" : "left");
        else if (strcmp(left, right) != 0)
                _ck_assert_failed(file, line, source, "%s: %sthe whole texts:\n\"%s\"\n\"%s\"", source,
                                  difference_describe(left, right), left, right);
        _mark_point(file, line);
}

void difference_compare_bytes(const char *file, int line, const char *source, const void *left, const void *right,
                              size_t size)
{
        const unsigned char *one = left, *other = right;
        size_t offset = 0;

        if (size == 0 || memcmp(left, right, size) == 0) {
                _mark_point(file, line);
                return;
        }
        while (one[offset] == other[offset])
                offset++;
        _ck_assert_failed(file, line, source, "%s: first difference at offset %zu of %zu: 0x%02x and 0x%02x", source,
                          offset, size, one[offset], other[offset]);
}

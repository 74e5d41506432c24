/* line.h - answers that are lines of text: jobs, rules, previews, invites and links.
 *
 * A line ends with a newline, and one character separates its fields. No field contains either of them. Later versions
 * may add fields at the end of a line. The first field that is missing or malformed makes the line bad. After that,
 * every field is empty or 0, so a reader checks once, at the end. */
#pragma once

#include "base/bytes.h"

struct line {
        const char *next; /* the next field; NULL: none is left */
        char separator;
        bool bad;
};

/* Both append text, without a zero after it. The caller writes the separators and the newline. */
void line_put(struct bytes *text, const char *piece);
void line_printf(struct bytes *text, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Starts to read the first line of *text, and moves *text to the next one. False: *text is NULL, or has no whole
 * line. */
bool line_next(const char **text, char separator, struct line *ret_line);
bool line_has_field(const struct line *line);
/* Copies the next field, which may be empty. It is malformed if it does not fit into field[size] with its zero. */
void line_read_text(struct line *line, char *field, size_t size);
/* The same, but "-" gives an empty text. */
void line_read_optional(struct line *line, char *field, size_t size);
/* The next field is a decimal number. */
uint64_t line_read_number(struct line *line);

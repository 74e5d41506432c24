/* text.h - zero-terminated texts. */
#pragma once

#include <stddef.h>

/* Appends to the zero-terminated text in a buffer of size bytes, and cuts what does not fit. Returns text. */
char *text_add(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Returns the rest of a text that begins with prefix, or else NULL. */
const char *text_after(const char *text, const char *prefix);

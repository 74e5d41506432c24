/* text.h - a text that grows in a buffer of a fixed size. */
#pragma once

#include <stddef.h>

/* Appends to the zero-terminated text in a buffer of size bytes, and cuts what does not fit. Returns text. */
char *text_add(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* text.h - zero-terminated texts. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Appends to the zero-terminated text in a buffer of size bytes, and cuts what does not fit. Returns text. */
char *text_add(char *text, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Returns the rest of a text that begins with prefix, or else NULL. */
const char *text_after(const char *text, const char *prefix);
/* True: the text equals one of the words that follow it. */
#define TEXT_IS_ONE_OF(text, ...) text_is_one_of(text, (const char *const[]){ __VA_ARGS__, NULL })
bool text_is_one_of(const char *text, const char *const *words);

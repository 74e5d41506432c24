/* sanitize.h - texts of other people, made fit for a terminal and for the journal.
 *
 * Some characters are invisible, or turn the text around them. With these, a name could look like another one. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Decodes the first character of size bytes in UTF-8. Returns its size; 0: the bytes are not UTF-8. */
size_t sanitize_decode(const char *text, size_t size, uint32_t *ret_code);

/* Returns the size of the first character of text, which is not empty. *ret_is_plain: show it as it is; false: show '?'
 * in its place. before: the byte before it, or 0. */
size_t sanitize_letter(const char *text, char before, bool *ret_is_plain);

/* Writes '?' in the place of each character that is not plain. */
void sanitize_text(char *text);

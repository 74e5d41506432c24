/* key_lines.h - reads a text with a value on each line: "name=follower-1", as nodes and dlockd print them, or
 * "peers = 10.0.0.1" in an ini file. A colon may stand for the equals sign. The first line with a name counts. */
#pragma once

#include <stdint.h>

/* Returns where the value begins in the text, or NULL if there is no such line. */
const char *fields_find(const char *text, const char *name);
/* Returns the value as a phrase, or "". */
const char *fields_get(const char *text, const char *name);
/* Returns the value as a number, or 0. */
uint64_t fields_get_number(const char *text, const char *name);

/* fields.h - texts with a value on each line: "name=follower-1", as nodes and dlockd print them, or "peers = 10.0.0.1"
 * in an ini file. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Copies the value of the first line with that name, cut to size. False: there is none, and buffer is "". */
bool fields_get(const char *text, const char *name, char *buffer, size_t size);

/* fields.h - texts with a value on each line: "name=follower-1", as nodes and dlockd print them, or "peers = 10.0.0.1"
 * in an ini file. */
#pragma once

#include <stdbool.h>

bool fields_has(const char *text, const char *name);
/* The value of the first line with that name, as a phrase. "": it is empty, or there is no such line. */
const char *fields_get(const char *text, const char *name);

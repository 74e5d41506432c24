/* program.h - runs another program to its end. */
#pragma once

#include <stddef.h>

/* Runs a program to its end. It reads input from standard input; NULL: nothing. Its standard output goes to output, cut
 * to size; NULL: to nowhere. dlockctl repeats its errors under its own name. Returns the exit status, 128 plus the
 * signal that ended it, or -errno if it could not be started. */
int program_run(char *const argv[], const char *input, char *output, size_t size);

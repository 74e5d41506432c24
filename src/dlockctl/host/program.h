/* program.h - runs another program to its end. */
#pragma once

/* The program reads input from its standard input; NULL: nothing. dlockctl repeats its errors under its own name.
 * Its standard output becomes a phrase, which is "" if it did not start; ret_output may be NULL.
 * Returns the exit status, 128 plus the signal that ended it, or -errno if it could not be started. */
int program_run(const char *const argv[], const char *input, const char **ret_output);

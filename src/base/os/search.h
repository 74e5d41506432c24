/* search.h - finds the file of a program as execvp(3) does, but does not start it. */
#pragma once

#include <limits.h>

/* Returns 0, -ENOENT if there is no such file, or -EACCES if it is no program or this user may not run it.
 * The interpreter of a script may still be missing. */
int search_program(const char *file, char ret_path[PATH_MAX]);
/* The same with another value for PATH. */
int search_program_in(const char *directories, const char *file, char ret_path[PATH_MAX]);

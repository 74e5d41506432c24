/* child.h - starts another program. */
#pragma once

#include <sys/types.h>

/* Searches PATH for words[0]. fds become its standard input, output and error; -1 is /dev/null. flags are those of
 * posix_spawnattr_setflags(3). Returns the process, which the caller waits for, or -errno. */
pid_t child_start(const char *const *words, const int fds[3], short flags);

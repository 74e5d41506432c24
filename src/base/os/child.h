/* child.h - starts another program and waits for it, if wanted with a time limit.
 *
 * "words" are the program and its arguments, and end with NULL. No shell reads them. */
#pragma once

#include <sys/types.h>

/* Searches PATH for words[0]. fds become its standard input, output and error; -1 is /dev/null. flags are those of
 * posix_spawnattr_setflags(3). Returns the process, which the caller waits for, or -errno. */
pid_t child_start(const char *const *words, const int fds[3], short flags);
/* Takes the result of child_start. Returns the exit status, 128 plus the signal, or -errno. */
int child_wait(pid_t pid);

#define CHILD_LINE_BYTES 256

/* Runs a program for a limited time, and returns its exit status. -ETIMEDOUT: it was killed after limit_ms.
 * -ECANCELED: a signal ended it. Or another -errno. last gets the beginning of its last line of output. It does not
 * wait for processes that the program leaves in the background. */
int child_run(const char *const *words, int limit_ms, char last[CHILD_LINE_BYTES]);

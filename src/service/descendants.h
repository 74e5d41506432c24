/* descendants.h - finds the command of a "dlockctl run", so that dlock-disk can end it before dlockctl (V23).
 *
 * dlockctl adopts the orphans of its command. So while dlockctl lives, the whole command is below it. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

bool process_is_dlockctl(pid_t pid);
/* Returns 0 if the process has no parent, or is gone. */
pid_t process_get_parent(pid_t pid);
/* Calls "visit" for each descendant that has not ended, parents first. "fd" is a pidfd of it. Processes that fork or
 * end meanwhile can hide others until the next call. Returns false if a process could not be examined. */
bool descendants_visit(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data);

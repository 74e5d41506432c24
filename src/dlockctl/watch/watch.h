/* watch.h - dlockctl watch and observe, which report changes of locks.
 *
 * follow.c has the loop of both. watch.c prints each change, and observe.c the holder of one lock. With --exec,
 * watch_exec.c runs a command for each change, and watch_state.c remembers which changes are done. */
#pragma once

#include "follow.h"

struct watch_options {
        struct follow_limits limits; /* --after, --count and --for; for_ms is -1 without that option */
        const char *exec, *state;    /* NULL if not given */
};

/* False for the rows of the list of held locks, and for the marks around that list. They arrive as changes too. */
#define IS_REAL_CHANGE(change) ((change)->kind < DLOCK_CHANGE_LISTED)

/* Runs the command of --exec for each change of the locks with this prefix. Returns the exit status. */
int watch_exec(struct tool *tool, const char *prefix);

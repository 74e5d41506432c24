/* watch.h - dlockctl watch and observe, which report changes of locks.
 *
 * follow.c has the loop of both. watch.c prints each change, and observe.c the holder of one lock. With --exec,
 * watch_exec.c runs a command for each change, and watch_state.c remembers which changes are done. */
#pragma once

#include "follow.h"

struct watch_options {
        struct follow_limits limits;
        const char *exec, *state;
};

/* False for the rows of the list of held locks, and for the marks around that list. They arrive as changes too. */
#define IS_REAL_CHANGE(change) ((change)->kind < DLOCK_CHANGE_LISTED)

/* Runs the command of --exec for each change of the locks with this prefix. Returns the exit status. */
int watch_exec(struct tool *tool, const char *prefix);

/* How far a watch has come, in the file of --state. The next watch with that file goes on there. */
struct watch_state {
        int fd;
        const char *path, *prefix;
        struct dlock *dlock; /* knows the cluster */
        uint64_t after;      /* all changes up to this log index are done; 0: the list of held locks is unfinished */
        /* How many changes after that index are done too. During the list, it counts the commands that have run. */
        uint64_t done;
        bool is_directory_synced;
        bool write_has_failed; /* the last write failed, and the user was told */
};

/* Opens or creates the file, or ends the command. True: it is from an earlier watch that this one cannot continue. */
bool watch_state_begin(struct watch_state *state);
/* Repeats a failed write. False: the progress is not on disk, so no command may run. */
bool watch_state_flush(struct watch_state *state);
/* The work for this change is done. */
void watch_state_done(struct watch_state *state, const struct dlock_change *change);
/* The work for all changes up to this log entry is done. */
void watch_state_passed(struct watch_state *state, uint64_t index);

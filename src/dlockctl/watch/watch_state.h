/* watch_state.h - "dlockctl watch --exec --state" keeps track of the changes whose command has run.
 *
 * Before a command runs, the file records all earlier changes as done. So whatever ends a watch, the next one misses no
 * change, and repeats at most the last one. While the file cannot be written, no command runs.
 *
 * A watch can resume only after a whole log entry, but one entry can change many locks. So the file has a pair of
 * numbers: AFTER is the index up to which all entries are done, and DONE counts the later changes that are done too.
 * For example, if entry 8 releases three locks, the pair goes from "7 0" over "7 1" and "7 2" to "8 0".
 *
 * A new watch first lists the held locks, and runs the command for each. It cannot resume within that list, so AFTER is
 * 0 until the list is complete. The next watch therefore finds one of three cases:
 *
 *   "7 2"   It resumes after entry 7, and skips two changes.
 *   "0 0"   No command has run yet. It begins with the list.
 *   "0 2"   Commands have run, but it cannot resume. It tells the command that changes are lost, and lists again. */
#pragma once

#include "watch_file.h"

/* Only watch_state.c uses these fields. */
struct watch_state {
        struct watch_file file;
        struct watch_position position;
        uint64_t left_to_skip; /* changes that will arrive again, although the previous watch has done them */
};

struct watch_resumption {
        uint64_t after_index;  /* the watch begins after this log entry; 0: with the list of held locks */
        bool has_lost_changes; /* an earlier watch has run commands, and this one cannot resume where that ended */
};

/* Opens or creates the file, or ends the process with a message. The arguments must outlive the state. */
struct watch_resumption watch_state_begin(struct watch_state *state, const char *path, const char *prefix,
                                          struct dlock *dlock);
/* Repeats a failed write. Returns false if the progress is not on disk, so that no command may run. */
bool watch_state_flush(struct watch_state *state);
/* Call it once for each change. Returns true if the previous watch has done it already. */
bool watch_state_skip(struct watch_state *state, const struct dlock_change *change);
/* Records that the command has run for this change. */
void watch_state_done(struct watch_state *state, const struct dlock_change *change);
/* Records that the work for all changes up to this log entry is done. */
void watch_state_passed(struct watch_state *state, uint64_t index);

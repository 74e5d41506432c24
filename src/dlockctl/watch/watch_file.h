/* watch_file.h - the file of "dlockctl watch --exec COMMAND --state FILE", in which a watch saves its position.
 *
 * A watch runs a command for each change of the locks whose names have some prefix. The next watch with the same file
 * resumes at the saved position, which is a pair of numbers. The file has one line:
 *
 *     AFTER DONE AFTER DONE CLUSTER PREFIX
 *
 * It is overwritten in place, which needs no free space on the disk. If a crash of the host mixes the new line with the
 * old one, the two pairs differ. The position is then unusable, and so is one for another cluster or prefix. */
#pragma once

#include "dlockctl/tool.h"

struct watch_position {
        uint64_t after; /* all changes up to this index of the cluster's log are done; 0: no watch can resume here */
        uint64_t done;  /* so many commands have run since then */
};

/* The caller sets the first three fields, and zeroes the others. The file stays open until the process ends. */
struct watch_file {
        const char *path;
        const char *prefix;  /* may be NULL */
        struct dlock *dlock; /* the connection, which knows the id of the cluster */

        int fd;
        bool is_directory_synced;
        bool write_has_failed; /* the last write has failed, and the user was told */
};

enum watch_file_content {
        WATCH_FILE_UNUSED, /* no command has run yet */
        WATCH_FILE_RESUMABLE,
        WATCH_FILE_UNUSABLE, /* commands may have run, but there is no position at which to resume */
};

/* Opens or creates the file, locks it, and reads it. It sets *ret_position only for WATCH_FILE_RESUMABLE. It waits
 * while the disk is full. Any other failure ends the process with a message, and so does a file with foreign content.
 */
enum watch_file_content watch_file_open(struct watch_file *file, struct watch_position *ret_position);
/* Writes and syncs the position, and updates write_has_failed. It warns when that changes. */
void watch_file_write(struct watch_file *file, struct watch_position position);

/* Replaces the file of another watch by one that is WATCH_FILE_UNUSABLE. If that watch runs, it must be restarted.
 * Returns 0 or -errno. */
int watch_file_drop_position(const char *directory, const char *name);

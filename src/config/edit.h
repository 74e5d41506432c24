/* edit.h - writes the settings that a node needs when "dlockctl join" has added it to a cluster.
 *
 * They go into the node's own file, leader.ini or follower-N.ini, and all other lines stay. A follower-N.ini that
 * somebody else made only gets the keys that it lacks. */
#pragma once

#include "config/config.h"

struct edit {
        const char *directory;                     /* of the ini files */
        unsigned number;                           /* of the follower; 0: the leader */
        const char *peers, *join, *name, *witness; /* NULL: it stays as it is */
};

bool edit_has_file(const struct edit *edit);
/* Loads the settings as they would be, and changes nothing. 0, or -errno and a line for people in error. */
int edit_check(const struct edit *edit, char error[ERROR_BYTES]);
/* The same, and writes the file if it has to change. */
int edit_write(const struct edit *edit, char error[ERROR_BYTES]);

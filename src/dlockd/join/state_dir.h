/* state_dir.h - checks the state directory of a node that joins, and moves the node's files there.
 *
 * A join prepares the files in a directory of its own, the "unfinished" one. At the end, that directory is renamed to
 * the state directory. Where that is not possible, its files are copied. The files of an earlier node are never
 * deleted.
 *
 * The order is: state_dir_find, state_dir_check, the admission by the cluster, and then either state_dir_rename, or
 * state_dir_make and state_dir_fill. A "neighbour" is a node that this host already has.
 *
 * The functions that return int return an exit status. After a failure, they have printed the reason on stderr. */
#pragma once

#include <pwd.h>

#include "config/config.h"
#include "dlockd/join/join.h"
#include "replica/message.h"

/* The place where a new node will run. */
struct place {
        struct config config; /* the settings of the node that will run there */
        bool is_usual;        /* its state directory is the default one of its unit */
};

/* Loads the settings of a node. The parameter "number" selects it: N for follower N, or 0 for dlock-leader. */
int state_dir_find(const struct join *join, unsigned number, struct place *ret_place);
/* Checks that a new node of this cluster and name may use the directory. Call it as the Unix user that runs the nodes,
 * which is normally "dlock". */
int state_dir_check(const struct place *place, struct id128 cluster, const char *name);

/* Returns true if state_dir_rename may be used. Otherwise the caller uses state_dir_make and state_dir_fill. A rename
 * must not replace a mount point or a symbolic link. Nor is it used for a directory other than the default one, which
 * may be on another file system. */
bool state_dir_can_be_renamed(const struct place *place);
/* Renames the unfinished directory to the state directory. If a state directory with files exists already, it is kept
 * under another name. */
int state_dir_rename(const struct place *place, const char *unfinished);
/* Creates the state directory if it is missing. The parameter "user" becomes the owner if the directory is new, or is
 * the default one. Any other directory keeps its owner. If "user" is NULL, no owner is changed. */
int state_dir_make(const struct place *place, const struct passwd *user);
/* Copies the files of the unfinished directory into the state directory. Earlier files are moved to a subdirectory.
 * Call it as the Unix user that runs the nodes. */
int state_dir_fill(const struct place *place, const char *unfinished);

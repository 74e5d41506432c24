/* state_dir.h - the state directory of a node that joins: whether it can be used, and how the node's files get there.
 *
 * The functions that return int return an exit status, and have said why on stderr. */
#pragma once

#include <pwd.h>

#include "config/config.h"
#include "dlockd/join/join.h"
#include "replica/message.h"

struct place {
        struct config config; /* of the node that runs there */
        bool is_usual;        /* its settings name no other directory than its unit does */
};

/* Loads the settings of a node. number: of the follower; 0: the leader. */
int state_dir_find(const struct join *join, unsigned number, struct place *ret_place);
/* As the user of the nodes. Changes nothing. name: of the new node. */
int state_dir_check(const struct place *place, struct id128 cluster, const char *name);

/* False: the directory is a mount point, or the settings name it, so it stays and its files are replaced. */
bool state_dir_can_be_renamed(const struct place *place);
/* Renames the unfinished directory to the state directory. An earlier one is kept under another name. */
int state_dir_rename(const struct place *place, const char *unfinished);
/* Creates the directory if it is missing. user: its owner; NULL: whoever runs this. */
int state_dir_make(const struct place *place, const struct passwd *user);
/* As the user of the nodes. Copies the files of the unfinished directory. Earlier files are kept in a subdirectory. */
int state_dir_fill(const struct place *place, const char *unfinished);

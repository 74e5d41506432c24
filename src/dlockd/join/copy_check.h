/* copy_check.h - notices that the database is not the one that this node wrote last.
 *
 * If somebody puts back an older copy of the database, the node has lost entries that it once acknowledged. Its vote
 * could then elect a leader that lacks committed entries, and tokens would repeat. There are three cases:
 *
 *   set back     The node was rolled back: another node remembers an acknowledged entry that this node lacks. This
 *                node then votes only for nodes that have the entry (SAFETY.md P10).
 *   copy         The database file is a copy. The node votes only when it has caught up with a leader, or knows
 *                where the logs of all other voters end (SAFETY.md P11).
 *   all copies   All voters have started from copies. Their leader lists a problem for a person to judge
 *                (SAFETY.md P14).
 *
 * raft/ enforces the rules for votes. This module detects a copy by the creation time of the database file. It logs all
 * three cases. */
#pragma once

#include <stdbool.h>

struct daemon;

enum copy_state {
        COPY_NONE,         /* the database counts as this node's own */
        COPY_CATCHING_UP,  /* it is a copy, and the node's vote is restricted */
        COPY_AMONG_COPIES, /* the same, and all other voters were seen to be copies too */
};

/* This is daemon->copy_check. Only copy_check.c changes it. */
struct copy_check {
        enum copy_state state;
        bool is_set_back_logged;
        bool watches_all_copies; /* the file "all-copies" may exist, so each tick looks for it */
};

/* Returns true if the database in this directory may be outdated, so that a cluster that runs on it could hand out a
 * token a second time. That is the case if the database is a copy, or if the directory has the file "all-copies". That
 * file records that all voters have started from copies (SAFETY.md P14). */
bool copy_check_may_repeat_tokens(const char *directory);
/* Deletes the files "all-copies" and "origin". The file "origin" has the creation time of the node's own database. Call
 * it after an operator has restored or recovered the cluster. The next start then trusts the database, and lists no
 * problem. */
void copy_check_forget(const char *directory);
/* Call it before a damaged database is replaced by a new file with the data that could be saved. The new file has
 * another creation time, so it would look like a copy. To prevent that, this function deletes the file "origin". But if
 * the damaged database was itself a copy, "origin" stays, and the new file counts as a copy too. */
void copy_check_pass_on_trust(const char *directory);
/* Checks whether the database is a copy. If it is, and the cluster has other members, this restricts the node's vote.
 * Otherwise it records the database as this node's own, in the file "origin". Call it after the database is loaded. */
void copy_check_start(struct daemon *daemon);
/* Call it in each iteration. It logs a warning when this node learns that it was set back.
 *
 * It also notices when a node with a copied database has caught up or has become the leader. It then records the
 * database as this node's own, in the file "origin". If all voters were copies, it logs a warning, and the leader
 * creates the file "all-copies". */
void copy_check_iterate(struct daemon *daemon);
/* Call it every second. If all voters have started from copies, it lists that problem until a person removes the file
 * "all-copies" (SAFETY.md P14). */
void copy_check_tick(struct daemon *daemon);
/* Returns true if the database is a copy that has not caught up yet. */
bool copy_check_is_copy(const struct daemon *daemon);
/* Returns true if this node was set back, and has not yet got the lost entries again. */
bool copy_check_lacks_entries(const struct daemon *daemon);

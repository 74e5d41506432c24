/* preview.h - shows an operator whom a change of a rule would lock out, before the change is made.
 *
 * The preview examines the users who have recently used the locks that the rule covers. The node finds them in the
 * newest entries of its log, and in the holds, waiters and periods of its table of locks. A period records who last
 * acquired a lock that is granted only once in a certain time. All these records have only uids, but rules name users.
 * Only the node on a user's own host knows the name for a uid.
 *
 * So the caller works in three steps. It passes pages of the log to preview_take_log. It then gets the name of each
 * user that preview_next_nameless lists, from this node or another. Finally it calls preview_write. */
#pragma once

#include "lock/rules.h"
#include "replica/replica.h"
#include "store/store.h"

struct preview;

/* "rule" is the rule after the change. If rule->who is empty, the change removes the rule. The parameter "applied" is
 * the last index of the log that this node has applied. The caller frees the result with free(3). */
struct preview *preview_new(const struct lock_rule *rule, uint64_t applied);
bool preview_needs_log(const struct preview *preview);
/* Returns the index after which the next page of the log must begin. */
uint64_t preview_log_after(const struct preview *preview);
/* Takes a page of the log. After the last page, it also reads the table. event is NULL if the log cannot be read. */
void preview_take_log(struct preview *preview, const struct replica *replica, const struct store_event *event);

/* Iterates over the users whose names are still needed. For each, it returns the uid and the id of the node to ask. Set
 * *at to 0 before the first call. Returns false at the end. */
bool preview_next_nameless(const struct preview *preview, const struct replica *replica, size_t *at, uint64_t *ret_node,
                           uint32_t *ret_uid);
/* Records the name of a user. The parameters "node" and "uid" are values that preview_next_nameless has returned. */
void preview_take_name(struct preview *preview, uint64_t node, uint32_t uid, const char *name);

/* Appends one line for each user whom the changed rule would refuse. A user who has asked through several nodes can
 * have a line for each. dlock.h describes the fields at DLOCK_OP_PREVIEW. */
void preview_write(const struct preview *preview, const struct replica *replica, struct bytes *text);

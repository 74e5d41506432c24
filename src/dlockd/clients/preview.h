/* preview.h - who took the locks of a rule lately, and would be refused if the rule changed.
 *
 * The node reads the end of its log, and the holds, waiters and periods of its table. They have the numbers of users.
 * Only a user's own node knows the name for a number, so the caller asks these nodes. */
#pragma once

#include "lock/rules.h"
#include "replica/replica.h"
#include "store/store.h"

struct preview;

/* rule: as it would be; without who, it would be removed. The caller frees the result with free(3). */
struct preview *preview_new(const struct lock_rule *rule, uint64_t applied);
/* The entries after this index are still to be read. UINT64_MAX: none are. */
uint64_t preview_log_after(const struct preview *preview);
/* A page of the log. After the last one it reads the table. event NULL: the log cannot be read. */
void preview_take_log(struct preview *preview, const struct replica *replica, const struct store_event *event);

/* Lists the users whose names are needed. *at begins with 0. False: there are no more. */
bool preview_next_nameless(const struct preview *preview, const struct replica *replica, size_t *at, uint64_t *ret_node,
                           uint32_t *ret_uid);
void preview_take_name(struct preview *preview, uint64_t node, uint32_t uid, const char *name);

/* Appends the text of WIRE_PREVIEW. */
void preview_write(const struct preview *preview, const struct replica *replica, struct bytes *text);

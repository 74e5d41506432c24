/* roster.h - knows who the members are, even while this node's log is behind.
 *
 * A "configuration" is an entry of the log that lists the members. Suppose that this node was off from index 100 on,
 * and that web-4 has joined at 120 and now leads. By its own log, this node would refuse web-4, and never catch up. So
 * members send each other their newest committed configuration when they link. The receiver uses this "heard"
 * configuration until its own log has that entry.
 *
 * It decides, for example, who may link and who counts as a guest. Raft ignores it, and counts votes by its own log.
 * replica.h declares the other functions. */
#pragma once

#include "replica/replica.h"

/* A part of struct replica. Only roster.c uses it. */
struct roster {
        struct raft_configuration *heard; /* the newest that another member has sent, or NULL */
        struct bytes heard_body;          /* the same, as the body of its entry */
};

void roster_done(struct roster *roster);
/* Returns NULL if the node is no member. */
const struct raft_member *replica_find_member(const struct replica *replica, uint64_t node);
/* Returns the index up to which this node knows all committed changes of the members. */
uint64_t roster_get_known_index(const struct replica *replica);

/* guests.h - remembers which nodes are guests, and how many of their questions wait on this node.
 *
 * A guest is a member that is not trusted. It stays in this list while it is linked or has questions, even if it was
 * just removed from the configuration. So its last messages are still filtered (guest.c). */
#pragma once

#include "replica/replica.h"

struct guest {
        uint64_t node;
        int questions;
};

/* A part of struct replica. Only guests.c uses it. */
struct guests {
        struct guest all[LIMIT_MEMBERS];
        size_t count;
};

/* True if the node is a guest, or was one until a moment ago. */
bool guests_include(const struct replica *replica, uint64_t node);
/* True if the node is a guest, and may not have another question waiting here. */
bool guests_is_at_limit(const struct replica *replica, uint64_t node);

/* These three do nothing if the node is no guest. Call the first when a link has come up or ended. */
void guests_note_link(struct replica *replica, uint64_t node);
void guests_add_question(struct replica *replica, uint64_t node);
void guests_drop_question(struct replica *replica, uint64_t node);

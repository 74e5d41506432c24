/* members.h - the hub's list of the other members. The "hub" is the object that owns all links of this node.
 *
 * The daemon regularly renews the list: it calls peer_hub_members_begin, then peer_hub_member for each member, and then
 * peer_hub_members_end. A member that it no longer names was removed from the cluster, and its links are refused.
 * hub.h declares these functions, and the daemon's questions about a member. */
#pragma once

#include "peer/dial.h"
#include "peer/refusal.h"
#include "peer/tls_policy.h"

enum member_listing {
        /* The daemon has never named it. It may have linked before the news of its admission has reached this node. */
        MEMBER_NOT_LISTED_YET,
        MEMBER_LISTED,
        MEMBER_DROPPED, /* the daemon has not named it again since peer_hub_members_begin */
};

struct member {
        uint64_t node; /* its id */
        enum member_listing listing;
        uint64_t dropped_at_ms; /* when a renewal first ended without it; otherwise 0 */

        /* What the daemon has said about it. */
        char name[LIMIT_NODE_NAME_BYTES + 1];
        char address[LIMIT_ADDRESS_BYTES + 1]; /* "" if it is not known, or not to be dialled */
        struct digest key;                     /* the hash of its public key; null if it is not known */
        enum peer_need need;                   /* why this node wants a link to it */

        /* What its links have shown. */
        size_t links_up;
        char host[64];    /* the IP address to which its last link led, or "" */
        bool was_exposed; /* at the last renewal, it had a link that should be encrypted, but was not */
        bool is_disk_low; /* as its last news said */
        bool is_too_old;  /* a program below LEVEL_FLOOR answered when it was last dialled, and no link came up since */

        struct dialling dialling;
        struct refusals refusals;
        struct member_tls tls;
};

/* The returned pointers are valid until the next peer_hub_members_end, which moves members within the array. */

/* Returns NULL if the node is neither a member nor a recent one. */
struct member *hub_find_member(const struct peer_hub *hub, uint64_t node);
/* Returns NULL if the link belongs to no known member. */
struct member *hub_member_of(const struct peer_link *link);
/* Returns NULL if the list is full. */
struct member *hub_find_or_add_member(struct peer_hub *hub, uint64_t node);

/* gossip.h - what this node tells the others of its leader and its links, and what it hears of theirs. */
#pragma once

#include "dlockd/daemon.h"

/* The news of all linked members whose claims count (K4). Valid until the next event. */
struct gossip {
        const struct peer_news *news[LIMIT_MEMBERS];
        size_t count;
};

void gossip_collect(const struct daemon *daemon, struct gossip *ret_hearsay);
/* Another member follows this node, or is this node and leads. */
bool gossip_leads(const struct gossip *gossip, uint64_t node);
/* Another member is linked with this node. */
bool gossip_is_linked(const struct gossip *gossip, uint64_t node);
/* Where another member has found this node, if that is not at the known address, which may be NULL. NULL: nowhere. */
const char *gossip_address(const struct gossip *gossip, uint64_t node, const char *known);

/* Tells the linked members what has changed. True: something has. */
bool daemon_send_gossip(struct daemon *daemon, const struct gossip *gossip);

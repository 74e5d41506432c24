/* gossip.h - nodes tell each other their leader and their links. */
#pragma once

#include "dlockd/daemon.h"

/* The news of all linked members whose claims count (K4). Valid until the next event. */
struct gossip {
        const struct peer_news *news[LIMIT_MEMBERS];
        size_t count;
};

void gossip_collect(const struct daemon *daemon, struct gossip *ret_gossip);
/* True if another member names the given node as its leader. A leader names itself. */
bool gossip_leads(const struct gossip *gossip, uint64_t node);
/* True if another member has a link to the given node. */
bool gossip_is_linked(const struct gossip *gossip, uint64_t node);
/* An address other than known at which a member has reached the node, or NULL. known may be NULL. */
const char *gossip_address(const struct gossip *gossip, uint64_t node, const char *known);

/* Tells the linked members what has changed. True: something has. */
bool daemon_send_gossip(struct daemon *daemon, const struct gossip *gossip);

/* gossip.h - nodes tell each other who leads, and to whom they are linked.
 *
 * A node that was away may not know the current leader, or may have old addresses in its log. So each member sends
 * "news" over its links whenever its view changes. With the news, a node that reaches any member can find the leader
 * (D2). News are only hints. They are not in the log, and a node forgets a member's news when the link to that member
 * ends. */
#pragma once

#include "dlockd/daemon.h"

/* The latest news of each linked member. Guests are left out, because they are not trusted (K4). The pointers are valid
 * until the event loop handles the next event. */
struct gossip {
        const struct peer_news *news[LIMIT_MEMBERS];
        size_t count;
};

void gossip_collect(const struct daemon *daemon, struct gossip *ret_gossip);
/* True if another member names the given node as its leader. A leader names itself. Members name their leader only
 * while they, or a member linked to them, search for one. */
bool gossip_leads(const struct gossip *gossip, uint64_t node);
/* True if another voter reports a link to the given node. Learners do not report their links. */
bool gossip_is_linked(const struct gossip *gossip, uint64_t node);
/* Returns an address at which another member has reached the given node. It skips the address in the parameter "known",
 * which may be NULL. Returns NULL if there is no other address. */
const char *gossip_address(const struct gossip *gossip, uint64_t node, const char *known);

/* Sends this node's news to the linked members, if the news have changed. Returns true if they have. The parameter
 * "gossip" has the news of the others, from gossip_collect. */
bool daemon_send_gossip(struct daemon *daemon, const struct gossip *gossip);

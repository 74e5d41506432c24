/* gossip.h - nodes tell each other who leads, and to whom they are linked.
 *
 * A node that was away may not know the current leader, or may have old addresses in its log. So each member sends
 * "news" over its links whenever its view changes. With the news, a node that reaches any member can find the leader
 * (SAFETY.md D2). News are only hints. They are not in the log, and a node forgets a member's news when the link to
 * that member ends. */
#pragma once

#include "dlockd/daemon.h"

/* The latest news of each linked member. Guests are left out, because they are not trusted (SAFETY.md K4). The pointers
 * are valid until the event loop handles the next event. */
struct gossip {
        const struct peer_news *news[LIMIT_MEMBERS];
        size_t count;
};

void gossip_collect(const struct daemon *daemon, struct gossip *ret_gossip);
/* True if the news of any member says that the given node is the leader. That includes the news of the leader itself.
 *
 * A result of false proves nothing. To keep the news from changing often, a member names its leader only while somebody
 * needs that hint: the member itself, or a member linked to it, is searching for the leader. */
bool gossip_leads(const struct gossip *gossip, uint64_t node);
/* True if another voter reports a link to the given node. Learners do not report their links. */
bool gossip_is_linked(const struct gossip *gossip, uint64_t node);
/* Returns an address of the given node, as another member reports it. The parameter "known" is an address that the
 * caller already has, or NULL. The function returns only an address that differs from "known", and NULL if there is
 * none. */
const char *gossip_address(const struct gossip *gossip, uint64_t node, const char *known);

/* Sends this node's news to the linked members, if the news have changed. Returns true if they have. The parameter
 * "gossip" has the news of the others, from gossip_collect. */
bool daemon_send_gossip(struct daemon *daemon, const struct gossip *gossip);

/* greeting.h - finds out who is at the other end of a new link, and whether it may speak for a node.
 *
 *     the node that dials                              the node that accepts
 *        LINK_GREETING     --------- hello -------->      LINK_ACCEPTED
 *                          <-- welcome or refusal --
 *
 * Hello and welcome have the same fields. They name the sender's cluster, its node id, which is 0 if it is in no
 * cluster, and its "incarnation", which is the id of its database. Two members go on to a "meeting" (meeting.h). If one
 * end is no member, the link can carry only requests to join: the dialler enters LINK_JOINING, the other LINK_NEWCOMER.
 *
 * A hello is only a claim. link->proof collects what is certain: that the process is on this host, the key that it has
 * used for TLS, and who has signed its "voucher". A voucher confirms that this key belongs to this node id.
 *
 * The "hub" owns all links. hub->self is this node's own hello, and hub->handler has the callbacks of the daemon. */
#pragma once

#include "peer/hub.h"

/* Queues the hello on a dialled link, and enters LINK_GREETING. */
void hub_send_hello(struct peer_link *link);

/* Asks the kernel who owns the other end, and sets link->proof.is_local. Returns a static text with the reason to
 * refuse that process, or NULL. */
const char *hub_identify_user(struct peer_link *link);
/* Returns a static text with the reason to refuse a hello or a welcome, or NULL. It also records who has signed the
 * voucher, and tells the daemon about a foreign cluster. */
const char *hub_check_hello(struct peer_link *link, const struct peer_hello *hello);

/* Call it before each frame is handled. If it returns false, it has refused the link, which may be freed. */
bool hub_admit_sender(struct peer_link *link);
/* These handle the two messages. They may refuse the link, and free it. */
void hub_on_hello(struct peer_link *link, const struct peer_hello *hello);
void hub_on_welcome(struct peer_link *link, const struct peer_hello *welcome);

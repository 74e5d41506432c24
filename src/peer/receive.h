/* receive.h - decodes the frames that arrive on a link between two nodes, and passes each to its handler.
 *
 * The state of the link says which frames may arrive:
 *
 *   LINK_ACCEPTED   The other node has dialled, and says who it is with HELLO.
 *   LINK_GREETING   This node has dialled, and waits for WELCOME or REFUSAL.
 *   LINK_MEETING    Both are members. Each says with RUN which process it is, and accepts the other with READY.
 *   LINK_UP         Messages go to the daemon, through the callbacks in hub->handler.
 *   LINK_NEWCOMER   One of the two is no member, perhaps this node. The other node may ask to join.
 *   LINK_JOINING    This node has asked to join, and waits for the reply.
 *   LINK_REFUSED    This node has refused the link, and ignores all frames.
 *
 * A frame that is malformed or does not fit the state closes the link. */
#pragma once

#include "peer/hub.h"

/* Handles all complete frames in the input of a link. Any frame may free the link, so it is named by its serial number,
 * the "cookie", and looked up in the hub, which owns all links. Returns false if the link has been freed. */
bool hub_take_frames(struct peer_hub *hub, uint64_t cookie);

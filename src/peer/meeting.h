/* meeting.h - makes sure that only one process at a time is linked as a given member.
 *
 * If somebody clones a host, a second process runs with a member's database and key. Such a "copy" passes all checks of
 * the greeting (greeting.h), and could give that member's vote a second time. So a "meeting" follows the greeting:
 *
 *   1. Each end sends its "run": a random id that its process has chosen at its start, and its address.
 *   2. Each end asks its daemon whether that process is the real member. If so, it sends "ready".
 *   3. The link is up when both ends have accepted each other.
 *
 * Version 1 of the protocol has neither message. Such a node is judged without a run, and always counts as ready.
 *
 * The "hub" owns all links, and hub->handler has the callbacks of the daemon. link->hello says which member the other
 * end claims to be. The hub closes a link at the time link->give_up_ms. */
#pragma once

#include "peer/hub.h"

/* This is link->meeting. Only meeting.c changes it. The two ends accept each other in either order. */
struct meeting {
        struct peer_run run; /* of the other end; its id is null until it has arrived */
        bool has_accepted_peer;
        bool is_accepted_by_peer;
};

/* Each of these functions may bring the link up, or refuse it and free it. */

/* Enters LINK_MEETING. "hello" is the greeting of the other end. */
void hub_begin_meeting(struct peer_link *link, const struct peer_hello *hello);
/* These handle the two messages. */
void hub_on_run(struct peer_link *link, const struct peer_run *run);
void hub_on_ready(struct peer_link *link);
/* Takes the meeting as far as it can go now. The hub calls this at each tick until this node has accepted the peer. */
void hub_go_on_meeting(struct peer_link *link);

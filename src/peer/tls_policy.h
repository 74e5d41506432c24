/* tls_policy.h - decides which links between nodes are encrypted, and which key the other end must prove.
 *
 * The node that dials decides, by the first of these rules that fits:
 *
 * - A link to a join address begins with TLS if its struct peer_pin has always_encrypts.
 * - A link within this host is plain, because the kernel says who is at the other end. hub->encrypts_all turns that
 *   exception off.
 * - A link to a member whose key is known begins with TLS. The first message, the "hello", waits for the right key.
 * - Any other link is plain, so that a program without TLS can be told that it is too old. If the other end refuses a
 *   plain link, it is dialled with TLS.
 *
 * A plain link may have come up before the member's key was known. It is then "exposed", and is replaced.
 *
 * The "hub" owns all links. hub->key is this node's own key, without which all links are plain. A link with for_join
 * goes to an address at which this node looks for a cluster. For it, hub->join takes the place of the member. */
#pragma once

#include "peer/hub.h"

struct member;

/* This is member->tls. Only tls_policy.c changes it. */
struct member_tls {
        bool is_requested;         /* the member has refused a plain link, so the next attempt uses TLS */
        unsigned hangups;          /* how many handshakes it has broken off since its last link came up */
        uint64_t warn_again_at_ms; /* when to log again that it does not prove its key */
};

/* --- links that are coming up --- */

/* A dialled link is connected. This begins the TLS handshake, or else queues the hello. */
void hub_start_talking(struct peer_link *link);
/* Queues the hello once the handshake has proved the expected key. For another key, it frees the link, and returns
 * false. */
bool hub_greet_if_key_fits(struct peer_link *link);
/* Frees a dialled link whose handshake has failed. "error" is -errno, or 0 if the other end has closed. */
void hub_handshake_failed(struct peer_link *link, int error);
/* The other end of an accepted link has left before its hello. The caller closes the link. */
void hub_on_early_close(const struct peer_link *link);
/* Returns true if a dialled link is plain, although the other end must prove a key. */
bool hub_lacks_proof(const struct peer_link *link);
/* One end refuses the link for this reason. If TLS can help, this frees the link, arranges a new attempt with TLS, and
 * returns true. Otherwise it does nothing. */
bool hub_redial_with_tls(struct peer_link *link, const char *reason);
void member_tls_note_link_up(struct member_tls *tls);

/* --- links that are up --- */

/* From worst to best. The best link to a member carries the messages. */
enum link_rank { RANK_EXPOSED, RANK_TOLERATED, RANK_ENCRYPTED };

enum link_rank hub_link_rank(const struct peer_link *link);
/* Returns true if the member has links, and all of them are exposed. */
bool hub_is_exposed(struct peer_hub *hub, const struct member *member);
/* If the link is exposed, this sets the time at which the hub closes it. */
void hub_limit_exposure(struct peer_link *link);

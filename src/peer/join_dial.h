/* join_dial.h - dials one "join address", whose node need not be a known member. A new node uses that to ask a cluster
 * to admit it. hub.h has the functions for the daemon. */
#pragma once

#include "peer/hub.h"

/* This is hub->join. Only join_dial.c changes it. */
struct join_dial {
        char address[LIMIT_ADDRESS_BYTES + 16];
        struct peer_pin pin;    /* the key that the node there must have */
        bool is_due;            /* the address is still to be dialled */
        bool wants_tls;         /* the next link begins with TLS */
        struct peer_link *link; /* the link whose end is reported to the daemon, or NULL */
        int error;              /* see peer_hub_join_error */
};

void hub_dial_join_if_due(struct peer_hub *hub);
/* Makes no further attempt, and lets go of the link without closing it. */
void join_dial_stop(struct join_dial *join);
/* If this is the link to the join address, it lets go of it, and returns true. */
bool join_dial_release(struct join_dial *join, const struct peer_link *link);
/* If this is the link to the join address, it records the errno with which it has failed. */
void join_dial_note_error(struct join_dial *join, const struct peer_link *link, int error);
/* Lets go of the link, so that closing it reports no failure. The next tick dials again, with TLS. */
void join_dial_retry_with_tls(struct join_dial *join);
/* Returns wants_tls, and clears it. */
bool join_dial_take_tls_request(struct join_dial *join);

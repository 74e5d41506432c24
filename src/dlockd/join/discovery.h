/* discovery.h - decides where a node looks for its cluster, and whether it may create a new one.
 *
 * Only the node of the systemd unit dlock-leader ever creates a cluster. If its state directory is empty, it may be the
 * first node of a new cluster. But it may also be a member that has lost its disk. A second cluster would then grant
 * the same locks again. So it first asks all addresses that it knows, and listens for members that dial it:
 *
 *     an empty dlock-leader                        any other empty node
 *               |                                            |
 *      DISCOVERY_LISTENING --- finds a cluster ---> DISCOVERY_SEEKING
 *               |                                            |
 *     finds none, and creates one                       is admitted
 *               +-----------> DISCOVERY_MEMBER <-------------+
 *
 * This module keeps that state, decides, and logs why it creates no cluster. It touches neither network nor disk:
 * applicant.c tells it what has happened, and acts on its answers. Times are in milliseconds.
 *
 * A "caller" is a process that has dialled this node. Its "hello" is the first message, in which it says who it is. */
#pragma once

#include "config/config.h"
#include "dlockd/join/joining.h"
#include "dlockd/join/saved_peers.h"

enum discovery_state {
        DISCOVERY_MEMBER,
        DISCOVERY_LISTENING, /* it asks to join, but has seen no sign of a cluster yet */
        DISCOVERY_SEEKING,   /* it asks to join, and will never create a cluster */
};

/* Only discovery.c changes these fields. */
struct discovery {
        enum discovery_state state;
        const struct config *config;     /* the settings; config->join has the addresses in [cluster] join */
        const struct saved_peers *saved; /* what a file outside the state directory says about an earlier cluster */

        uint64_t listened_ms;
        uint64_t last_tick_at;

        /* The members of the earlier cluster, followed by callers that may be such members. */
        struct config_addresses candidates;
        size_t attempt_count; /* how many addresses it has handed out since the last candidate was added */

        /* From the caller that has ended the listening, or from a later caller of the same cluster. */
        struct id128 caller_cluster;                  /* null if the caller sent no hello */
        char caller_address[LIMIT_ADDRESS_BYTES + 1]; /* "" if there is none */
};

/* Chooses the first state. "config" and "saved" must outlive *discovery. */
void discovery_start(struct discovery *discovery, const struct config *config, const struct saved_peers *saved,
                     bool is_member, uint64_t now);

/* --- questions --- */

/* Returns true if the node will create a cluster, provided that it finds none. */
bool discovery_may_create(const struct discovery *discovery);
/* Returns true if a person seems to have demanded a new cluster, with "bootstrap = now". */
bool discovery_is_cluster_demanded(const struct discovery *discovery);
/* Returns true if the node is to create a cluster without any search: one is demanded, and [cluster] join is empty. */
bool discovery_must_create_at_once(const struct discovery *discovery);
/* Returns true if the search has found nothing, and the node is to create a cluster now. is_asking says whether the
 * attempt at the last address is still running. */
bool discovery_is_time_to_create(const struct discovery *discovery, bool is_asking);
/* Returns true if the node is no member, but knows of a cluster on other hosts. It is probably a member whose state
 * directory was emptied. */
bool discovery_needs_invite(const struct discovery *discovery);

/* --- events --- */

/* Counts the time of listening. Call it at least ten times a second. */
void discovery_tick(struct discovery *discovery, uint64_t now);
/* Hands out the known addresses in turn, one for each attempt to join. Returns false if there is none. */
bool discovery_next_address(struct discovery *discovery, char ret_address[JOINING_ADDRESS_BYTES]);

enum caller_effect {
        CALLER_NEEDS_NO_ACTION,
        CALLER_SHOWS_CLUSTER, /* the listening is over: ask to join at once */
        CALLER_IS_CANDIDATE,  /* drop the running attempt, because all addresses are asked again from the first */
        CALLER_IS_IGNORED,    /* the node may create a cluster in spite of this caller, which the journal should say */
};

/* A caller with the IP address "host" seems to be a member of some cluster. "hello" is NULL if it left after the TLS
 * handshake. A member on another host does that if it expects the key that this node has lost with its disk. */
enum caller_effect discovery_note_caller(struct discovery *discovery, const struct peer_hello *hello, const char *host);
/* A member of a cluster was found at this address or host. */
void discovery_note_cluster(struct discovery *discovery, const char *where);
/* A listening node must create no cluster. This enters DISCOVERY_SEEKING, and logs the two texts as one. */
void discovery_stop_listening(struct discovery *discovery, const char *reason, const char *detail);
/* The node was admitted, or has created a cluster. */
void discovery_finish(struct discovery *discovery);

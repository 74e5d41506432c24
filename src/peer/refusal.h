/* refusal.h - a node tells another why it gets no link, or is told so.
 *
 * A refusal is one frame with a text, the "reason". Some reasons are fixed texts, PEER_REASON_ in hub.h, on which the
 * refused node acts. Members dial each other again about once a second, so the same refusal comes again and again. This
 * module therefore remembers for each member whether the journal has it already.
 *
 * The "hub" owns all links, and reports to the daemon through the callbacks in hub->handler. */
#pragma once

#include "peer/hub.h"

enum refusal_state {
        REFUSAL_NONE,   /* the next refusal is logged */
        REFUSAL_LOGGED, /* no further one is logged until a link comes up */
        /* The member has refused a link that was up. It may dial again and again, and do the same each time. So a link
           that it dials is no sign of a change, and neither such a link nor its refusal is logged. */
        REFUSAL_AFTER_UP,
};

/* This is member->refusals. Only refusal.c changes it. */
struct refusals {
        enum refusal_state state;
        bool has_removed_us;     /* its last word was that this node is no member any more */
        uint64_t empty_since_ms; /* when it first said that it has not joined yet; 0 if it has not said so */
};

/* After each of these three, the caller must treat the link as freed. */

/* Sends a refusal, and closes the link. It leaves the logging of the refusal to the caller. */
void hub_refuse(struct peer_link *link, const char *reason);
/* Refuses a node that this one has dialled, and logs that once. If only TLS is lacking, it dials again instead. */
void hub_refuse_dialled(struct peer_link *link, const char *reason);
/* Handles a refusal that the other end has sent. */
void hub_on_refusal(struct peer_link *link, const char *reason);

/* A link to the member has come up. */
void refusals_note_link_up(struct refusals *refusals, const struct peer_link *link);
/* The other end has sent a Raft message, which shows that it accepts this node. */
void hub_forget_refusal(struct peer_link *link);

/* Returns the wording of this reason for the journal: the reason itself, or a static text. */
const char *hub_describe_reason(const char *reason);

/* dial.h - decides when this node dials a member, and starts these connections.
 *
 * The "hub" owns the list of members and all links to them. A member is dialled if it has no link, or if its link must
 * be replaced. One attempt runs at a time, and the pause before the next one doubles after each failure.
 *
 * A member is "urgent" if leases depend on the link to it. That is so if both nodes vote. A node without a vote that
 * has clients also makes its leader urgent, with peer_hub_set_urgent. If the link to an urgent member gets stuck, this
 * node dials a second one instead of waiting for TCP (SAFETY.md D4). */
#pragma once

#include "peer/hub.h"

struct member;

/* This is member->dialling. Only dial.c changes it. */
struct dialling {
        bool is_running;        /* a dialled link to the member is neither up nor closed yet */
        uint64_t not_before_ms; /* the earliest time of the next attempt */
        uint64_t backoff_ms;    /* the last pause, without jitter; 0 before the first failure */
        /* An address at which another member has found this one, or "". It and the recorded one are dialled in turn. */
        char hint[LIMIT_ADDRESS_BYTES + 1];
        bool is_hint_next;
};

struct dial_result {
        enum {
                DIAL_STARTED,
                DIAL_LOOKS_UP_NAME, /* the address of the host is not known yet: try again at the next tick */
                DIAL_FAILED,
        } outcome;
        struct peer_link *link; /* for DIAL_STARTED; the hub owns it */
        const char *reason;     /* for DIAL_FAILED; the caller does not free it */
        int error;              /* the errno of the connect, or 0 */
};

/* Begins to connect to the address in "text". If its host name has no address, this dials fallback_host, unless that is
 * "". */
struct dial_result hub_connect(struct peer_hub *hub, const char *text, const char *fallback_host);
/* Dials all that is due. Call it at each tick. */
void hub_dial(struct peer_hub *hub);

/* Begins the next pause, because a link to the member has ended or could not be started. */
void dialling_back_off(struct dialling *dialling, uint64_t now);
/* Lets the pause end at this time, which may be earlier or later than planned. */
void dialling_pause_until(struct dialling *dialling, uint64_t time_ms);
/* Ends the pause and forgets the failures, because the member has a new address. */
void dialling_start_afresh(struct dialling *dialling);
/* Sets the hint, or removes it with "". A new hint is dialled next, without a pause. */
void dialling_set_hint(struct dialling *dialling, const char *hint);
/* A link to the member has come up, whoever has dialled it. */
void dialling_note_link_up(struct dialling *dialling, const struct peer_link *link);
/* The running attempt has failed. has_timed_out means that TCP got no answer at all. */
void hub_end_attempt(struct peer_hub *hub, struct member *member, bool has_timed_out);

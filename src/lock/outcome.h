/* outcome.h - the outcome of a request. It travels from the leader's decision to the client's node. */
#pragma once

#include "base/name.h"

/* Up to LOCK_OTHER_LEASE, the numbers are in messages between nodes: never reused. */
enum lock_outcome {
        LOCK_YES = 1,
        /* PREEMPT, no: owner has the lock, or one of several that were asked for. Owner may be the client itself.
           Without an owner, the lock is reserved for a waiter that also waits for other locks */
        LOCK_HELD = 2,
        /* RELEASE, KEEP, no: the lock is free, or held by somebody else or under another token. BREAK: nobody holds it
           under this token */
        LOCK_NOT_OWNER = 3,
        LOCK_FOREIGN_CLIENT = 4, /* rejected: the client id belongs to another user */
        /* rejected: token is the enum lock_limit that was reached, with LOCK_LIMIT_OF_USER if it is that of one user */
        LOCK_FULL = 5,
        LOCK_UNKNOWN = 6,    /* the request may have taken effect or not */
        LOCK_NO_LEADER = 7,  /* unknown, and most probably not sent: no leader with a majority in time */
        LOCK_NOT_LEADER = 8, /* between nodes only: ask another one */
        /* the session has ended, or the client never had it. PREEMPT: it is a lease. KEEP: the lease was broken */
        LOCK_NO_SESSION = 9,
        LOCK_TOO_SOON = 10, /* PREEMPT, BEGIN, no: the period was used up by owner, who had the lock under token */
        /* PREEMPT, rejected: nothing is granted yet, because leases of the lost cluster may not have expired */
        LOCK_QUIET = 11,
        /* a decision: changes under way affect the lock, so decide again when some of them are applied. An answer: that
           took too long */
        LOCK_LATER = 12,
        LOCK_WAITING = 13,   /* neither yes nor no yet: the request is in the queue, as the waiter token */
        LOCK_REENTERED = 14, /* PREEMPT: the same session already holds the lock, under token */
        /* BREAK, rejected: the lock shares its session with others, and can only be broken at once */
        LOCK_NOT_ALONE = 15,
        LOCK_DELAYED = 16, /* PREEMPT, no: owner lost the lock, held under token, and nobody can get it yet */
        /* RENEW, rejected: the session lives for token milliseconds, not for the time in the request */
        LOCK_OTHER_TTL = 17,
        LOCK_ENDED = 18, /* to a client of this node that waits for the end of a session: it has ended */
        /* to a local client that waits for the end of a lease: an operator broke it, so renewals fail */
        LOCK_BROKEN = 19,
        LOCK_GUEST = 20,      /* rejected: no user of a guest may do this */
        LOCK_OLD_MEMBER = 21, /* rejected: a member does not know such a request yet */
        /* PREEMPT, rejected: by the rule whose index is token. owner: the user's name; empty: over TCP */
        LOCK_FORBIDDEN = 22,
        LOCK_NAMELESS = 23, /* PREEMPT: a rule needs the user's name. To a client: the lookup took too long */
        /* DUE, REMOVE_JOB, rejected: the job belongs to another user. */
        LOCK_FOREIGN_JOB = 24,
        LOCK_OTHER_LEASE = 25, /* rejected: a RENEW of a fixed lease, or an EXTEND of another hold */
        /* Kinds of yes, in decisions only: */
        LOCK_ACCEPTED = 64, /* the change of the decision is to be appended */
        /* the same request was accepted before, at index: it gets the same answer. CANCEL: token is 0 if the request
           was cancelled before, and not 0 if it had taken effect */
        LOCK_REPEATED = 65,
        LOCK_RENEWED = 66, /* RENEW: the session lives */
};

/* A1: the token of a LOCK_NO_LEADER for a client of this node. This copy had no effect, and only cluster time calls it
 * too old. The client's clock decides whether it sends a new one. */
#define LOCK_SEND_AGAIN 1

/* An outcome and its details. Unused fields are zero. */
struct lock_answer {
        enum lock_outcome outcome;
        uint64_t token;            /* of the hold or waiter, or the session's id */
        uint64_t index;            /* log index that the answer is based on */
        uint64_t until_cluster_ms; /* DELAYED: nobody gets the lock before */
        struct client_id owner;    /* or the assigned client id; empty: nobody, or not told */
};

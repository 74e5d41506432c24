/* outcome.h - the outcome of a request. It travels from the leader's decision to the client's node.
 *
 * dlockd/clients/outcome.c turns an outcome into the client's answer. If the comment of an outcome begins with names
 * such as PREEMPT, those are the requests that get it. "No" is a normal negative answer, and "rejected" means that the
 * request is not allowed or not possible. .owner, .token and .index are the fields of struct lock_answer, which hold
 * the details.
 *
 * Most names of requests explain themselves. KEEP takes a hold out of its session, so that it no longer expires. BEGIN
 * and DUE begin a run of a job. EXTEND moves the end of a fixed lease. */
#pragma once

#include "base/name.h"

/* Most numbers up to LOCK_OTHER_LEASE are sent between nodes, so a number must never get another meaning. */
enum lock_outcome {
        LOCK_YES = 1,
        /* PREEMPT, no: the lock is held by the client .owner, which may be the asking client itself. If the request was
         * for several locks, .owner holds one of them. If .owner is empty, the lock is reserved for a waiter that also
         * waits for other locks. */
        LOCK_HELD = 2,
        /* No: the asking client does not hold the lock with the token that the request names. For a BREAK, nobody holds
         * the lock with that token. For a REMOVE_JOB, or a DUE without a token, there is nothing to change. */
        LOCK_NOT_OWNER = 3,
        LOCK_FOREIGN_CLIENT = 4, /* rejected: the client id belongs to another user */
        /* Rejected: a limit was reached. .token is the enum lock_limit, plus LOCK_LIMIT_OF_USER if it is the limit of
         * one user. */
        LOCK_FULL = 5,
        LOCK_UNKNOWN = 6, /* the request may or may not have taken effect */
        /* No leader with a majority was found in time. The outcome is unknown, but most probably the request never
         * reached a leader. */
        LOCK_NO_LEADER = 7,
        LOCK_NOT_LEADER = 8, /* between nodes only: this node does not lead, so ask another one */
        /* The session has ended, or it is not this client's. A PREEMPT also gets this outcome if its session was made
         * for a single lease, because no other lock can join such a session. A RENEW, KEEP, EXTEND, BEGIN or DUE also
         * gets it if an operator broke the lease. */
        LOCK_NO_SESSION = 9,
        /* PREEMPT, BEGIN, DUE, no: the lock may be used only once in each period, as with --once-per, and was already
         * used in this one. .owner and .token identify the hold that used it. A run is also refused in this way if its
         * job is paused, or if its due time is done. */
        LOCK_TOO_SOON = 10,
        /* PREEMPT, rejected: the cluster was just restored or recovered. It grants nothing until the leases of the old
         * cluster have surely expired. */
        LOCK_QUIET = 11,
        /* Entries in flight could change the answer, so the leader decides again when some of them are applied. A
         * client gets this outcome only if that wait takes too long. */
        LOCK_LATER = 12,
        /* Neither yes nor no yet: the request waits in the queue of the lock. .token is the id of the waiter. */
        LOCK_WAITING = 13,
        LOCK_REENTERED = 14, /* PREEMPT: the same session already holds the lock, with .token */
        /* BREAK, rejected: the request wants to end the hold by letting its session expire. That works only for a lease
         * that is the only lock of its session. Any other hold in a session can only be broken at once. */
        LOCK_NOT_ALONE = 15,
        /* PREEMPT, no: the lock is in its lock-delay. .owner and .token identify the hold that was lost. */
        LOCK_DELAYED = 16,
        /* RENEW, rejected: the request names a time to live that differs from the session's. .token is the session's
         * time to live, in milliseconds. */
        LOCK_OTHER_TTL = 17,
        LOCK_ENDED = 18, /* to a local client that waits for the end of a session: the session has ended */
        /* To a local client that waits for the end of a lease: an operator broke the lease, so it cannot be renewed. */
        LOCK_BROKEN = 19,
        LOCK_GUEST = 20,      /* rejected: users on a guest may not do this */
        LOCK_OLD_MEMBER = 21, /* rejected: some member runs a version that does not know this request */
        /* Rejected: a rule does not allow this user to use the lock. .token is the index of the entry that set the
         * rule. .owner is the name of the refused user, or empty for a client over TCP. */
        LOCK_FORBIDDEN = 22,
        /* A rule needs the user's name, so the client's node must look it up and ask again. A client gets this outcome
         * only if that lookup takes too long. */
        LOCK_NAMELESS = 23,
        /* DUE, REMOVE_JOB, rejected: the job belongs to another user. */
        LOCK_FOREIGN_JOB = 24,
        /* Rejected: a RENEW of a fixed lease, or an EXTEND of a hold that is not a fixed lease. */
        LOCK_OTHER_LEASE = 25,
        /* The remaining outcomes are kinds of yes. Only the leader's decision has them, and they are never sent. */
        LOCK_ACCEPTED = 64, /* the leader must append the decision's change to the log */
        /* The cluster has accepted the same request before, in the entry at .index. So this copy of the request gets
         * the same answer.
         *
         * A CANCEL asks that an earlier request shall never take effect, and can get this outcome too. Then .token is 0
         * if that earlier request was already cancelled, and is not 0 if it has taken effect. */
        LOCK_REPEATED = 65,
        LOCK_RENEWED = 66, /* RENEW: the session is alive, and may be renewed */
};

/* A node gives up on a request that is too old (SAFETY.md A1), and it measures the age in cluster time. But a node's
 * cluster time jumps forward when the node catches up with the log, so a new request can look old. If the node gives up
 * on such a request, and the request has had no effect, the client should send it again.
 *
 * To say so, the replica answers LOCK_NO_LEADER with LOCK_SEND_AGAIN in .token. The client never sees that answer:
 * finish_change in dlockd/clients/dispatch.c closes the connection instead. The client then connects again, and repeats
 * the request if its deadline has not passed. */
#define LOCK_SEND_AGAIN 1

/* An outcome and its details. Unused fields are zero. */
struct lock_answer {
        enum lock_outcome outcome;
        uint64_t token;            /* a hold's token, or a waiter's or session's id; some outcomes above differ */
        uint64_t index;            /* the log index that the answer is based on */
        uint64_t until_cluster_ms; /* LOCK_DELAYED: when the lock-delay ends */
        /* The client that holds the lock, or a newly assigned client id. It is empty if there is none to report. With
         * LOCK_FORBIDDEN, it is the name of a user. */
        struct client_id owner;
};

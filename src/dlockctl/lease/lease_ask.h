/* lease_ask.h - sends the requests of "dlockctl run" and "dlockctl hold" to the cluster, and releases their locks.
 *
 * These commands must notice signals while they wait for an answer. So a request blocks, but it sleeps in a callback of
 * the command, lease->pause. That callback can shorten the wait in two ways:
 *
 * - It sets lease->gives_up if the command no longer wants the locks. A request that waits for them is then withdrawn
 *   from their queue. Its answer is still awaited, because it may be a grant.
 * - It sets lease->end_ms, a deadline for that answer.
 *
 * For example, a hold waits in the queue and gets SIGTERM. Its callback sets both fields. lease_ask() withdraws the
 * request, and returns the cluster's "no". If the cluster is down, it returns -ECANCELED at the deadline.
 *
 * All points in time are those of clock_boottime_ms(). */
#pragma once

#include "report/requests.h"
#include "waiting.h"

/* Special values for the token, the session and the timeout of a request. */
enum { LEASE_ANY_TOKEN = 0, LEASE_NO_SESSION = 0, LEASE_USUAL_TIMEOUT = 0 };
#define LEASE_NO_END UINT64_MAX

/* The locks of one command, from the first request to the release. The command owns all that this points to. */
struct lease {
        /* The command sets these fields, and the lease_ functions only read them. */
        const struct tool *tool;   /* the global options */
        const struct terms *terms; /* the options for the locks */
        const char *lock;          /* the name of the lock, or of the first of several */
        const char *label;         /* the names of all locks, for messages */
        const struct lease_times *times;
        struct dlock *dlock;   /* the connection to the cluster */
        uint32_t pid;          /* the process that will hold the locks; 0: this one */
        const char *state;     /* a text that the cluster shows beside the holder; NULL or "": none */
        bool is_run;           /* the command is "dlockctl run", and not "dlockctl hold" */
        bool may_take_over;    /* this run of a job stands in if the run of another host fails */
        struct run_end ending; /* the result of a job's run, which each release carries */
        /* Sleeps until the connection has work, for at most timeout_ms (-1: no limit). It may be NULL for a lease that
         * is only released. */
        void (*pause)(struct lease *lease, int timeout_ms);
        void *data; /* for pause */

        /* The callback may set these two, as described above. */
        bool gives_up;   /* a release sets it too, and lease_want_again() clears it */
        uint64_t end_ms; /* each request begins with LEASE_NO_END, so that only its own timeout applies */

        /* The state of the present request. */
        bool asks_to_queue;     /* it may wait in the queue of a lock, and was not withdrawn */
        struct waiting waiting; /* tells people why it takes long */

        /* Here "dlockctl hold" keeps the exit status and the message of its last attempt (lease_get.h). */
        int code;
        char text[WAITING_TEXT_BYTES];
};

/* Sends a request and waits for its answer, which is valid until the next request. Returns 0, -ECANCELED if no answer
 * has come by end_ms, or the -errno of dlock_ask(). */
int lease_ask(struct lease *lease, const struct dlock_request *request, struct dlock_answer *ret_answer);
/* Takes the two results of lease_ask(), and returns why the request has not succeeded. */
const char *lease_explain_failure(const struct lease *lease, int r, const struct dlock_answer *answer);

/* Lets the command handle its events while no request is open. Returns at until_ms, or when the command gives up. */
void lease_pause(struct lease *lease, uint64_t until_ms);
/* Forgets that an earlier attempt was given up, or has ended with a release. */
void lease_want_again(struct lease *lease);

enum release_outcome {
        RELEASE_DONE,       /* at least one lock was held, and now none is */
        RELEASE_NOT_HELD,   /* there was nothing to release */
        RELEASE_UNANSWERED, /* the cluster has not answered, so another attempt may succeed */
        RELEASE_FAILED,
};

struct release_result {
        enum release_outcome outcome;
        const char *reason; /* of a failure; it is valid until the next request */
};

static inline bool release_has_succeeded(struct release_result result)
{
        return result.outcome == RELEASE_DONE || result.outcome == RELEASE_NOT_HELD;
}

/* Releases all locks at once, by closing their session. With LEASE_NO_SESSION, it releases one after the other by the
 * token of their grant, and stops at a failure. LEASE_ANY_TOKEN stands for whatever grant this client has. */
struct release_result lease_try_release(struct lease *lease, uint64_t token, uint64_t session, uint32_t timeout_ms);
/* Does the same, and returns true if the locks are no longer held. ret_reason may be NULL. */
bool lease_release(struct lease *lease, uint64_t token, uint64_t session, uint32_t timeout_ms, const char **ret_reason);

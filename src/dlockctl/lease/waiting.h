/* waiting.h - waits for the answer to a request, and tells people why it takes long: who holds the lock, or what is
 * wrong with the cluster.
 *
 * A person at a terminal is told after a second, and again when the reason changes. Scripts and services are told
 * less, as wait_reason.h describes. A wait without a limit ends here if it turns out to wait for its own caller. */
#pragma once

#include "base/os/clock.h"
#include "terms.h"

/* A line that says who holds a lock, or why it was not acquired. */
#define WAITING_TEXT_BYTES 1024

/* A "look" is a question about the lock, which is sent during the wait to find its reason. */
struct waiting_looks {
        bool are_wanted;
        uint64_t next_at_ms;
        size_t lock_index; /* a request can be for several locks, and the last look was at this one */
};

/* The caller sets the first group of fields, and zeroes the rest once. A reason is not repeated for later requests. */
struct waiting {
        const struct tool *tool;
        const struct terms *terms;
        struct dlock *dlock;
        const char *lock;   /* the first, of several */
        bool tells_at_once; /* name the holder without a delay, even without a terminal */
        bool is_run;        /* the command is "dlockctl run" */
        /* If it is set, waiting_for() calls it in place of poll(2). A result below 0 ends the wait. */
        int (*pause)(struct waiting *waiting, int timeout_ms);
        void *data; /* for pause */

        /* waiting_send() sets these for each request. */
        uint64_t id;
        bool queues; /* the request waits in the queue of the lock */
        bool has_no_limit;
        struct waiting_looks looks;
        bool is_blocked_by_caller; /* the request was given up for that reason, which is printed (callers.h) */

        /* wait_reason.c remembers here what it has printed. */
        char last_reason[WAITING_TEXT_BYTES]; /* the last text that waiting_update_reason() got */
        uint64_t lost_token;                  /* of the last hold whose host was said to be gone */
};

/* Returns 0 if that time of clock_boottime_ms has passed. */
static inline uint64_t time_until_ms(uint64_t at_ms)
{
        return at_ms - MIN(clock_boottime_ms(), at_ms);
}

static inline bool answer_is_yes_or_no(const struct dlock_answer *answer)
{
        return answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO;
}

/* Returns true if somebody at a terminal reads standard error, and did not ask for silence. */
bool waiting_is_watched(const struct tool *tool);
/* Takes an answer to SHOW, and returns why the cluster can grant no lock at all, or NULL if it seems to work. */
const char *waiting_find_trouble(const struct dlock_answer *answer);

/* After a refusal: names the holder on a terminal. The answer has only a client id, which tells people little. */
void waiting_tell_holder(const struct tool *tool, const char *lock);

/* Remembers the reason. Returns true if it differs from the last one. */
bool waiting_update_reason(struct waiting *waiting, const char *text);

/* Sends the request, and waits for its answer. Returns 0, the -errno of the library, or the result of pause. */
int waiting_for(struct waiting *waiting, const struct dlock_request *request, struct dlock_answer *ret_answer);
/* The same with tool->dlock, for requests that wait for no holder, only for the cluster. */
int waiting_ask(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer);

/* --- the two steps of waiting_for(), for a caller with a loop of its own --- */

struct waiting_progress {
        bool is_over;
        int error;    /* if it is over: -errno, or 0 if the answer has come */
        int sleep_ms; /* otherwise: the timeout for a poll(2) of the connection, before the next call */
};

/* Returns 0 or -errno. */
int waiting_send(struct waiting *waiting, const struct dlock_request *request);
/* Takes what has arrived, and prints a new reason for the wait. */
struct waiting_progress waiting_advance(struct waiting *waiting, struct dlock_answer *ret_answer);

/* service_search.h - chooses the requests whose answers reveal the services of a cluster.
 *
 * The cluster has no list of services. A service shows only in that its "hold unit", dlock-hold@NAME.service, holds a
 * lock or waits for one, or in that "dlockctl service stop" holds a lock for it.
 *
 * So a search lists the locks. If there is more than a page of them, it asks the node to leave out the ordinary ones
 * (lock/service_holds.h).
 *
 * Until the step is SEARCH_DONE, the caller sends service_search_request, picks the services from the rows of the
 * answer, and passes that answer to service_search_advance. */
#pragma once

#include <stdbool.h>

#include "dlock.h"

/* A lock is "contended" if some other client holds it, and somebody waits. A search checks at most this many. */
#define SEARCH_CONTENDED_MAX 64

enum search_step {
        SEARCH_HELD,      /* pages through all held locks */
        SEARCH_LEVELS,    /* only after a full first page: asks whether the nodes can leave out ordinary locks */
        SEARCH_WAITED,    /* only after too many pages: lists the remaining locks that have waiters */
        SEARCH_STOPS,     /* follows SEARCH_WAITED: lists the locks that keep services stopped */
        SEARCH_CONTENDED, /* reads the queue of each contended lock, because a hold unit may wait there */
        SEARCH_DONE,
};

enum search_selection {
        SELECTION_UNDECIDED, /* SEARCH_LEVELS will decide */
        SELECTION_ALL,
        SELECTION_SERVICES,
};

/* It begins as all zero, except for pages_left, and perhaps SELECTION_ALL. After that, only service_search.c changes
 * it. */
struct service_search {
        enum search_step step;
        enum search_selection selection; /* for SEARCH_HELD */
        unsigned pages_left;             /* for SEARCH_HELD */
        bool has_skipped_locks;          /* there were too many pages */
        char after[DLOCK_NAME_MAX + 1];  /* the next page begins after this lock and token */
        uint64_t after_token;
        char contended[SEARCH_CONTENDED_MAX]
                      [DLOCK_NAME_MAX + 1]; /* a stack of the locks whose queues are still unread */
        size_t contended_count;
};

/* The texts of the request are valid until service_search_advance. */
struct dlock_request service_search_request(const struct service_search *search);
/* Takes the answer to that request, which must be a yes or a no. */
void service_search_advance(struct service_search *search, const struct dlock_answer *answer);

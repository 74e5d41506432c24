/* problems_walk.h - goes through all services, fetches what is needed to judge each, and adds its problem to the list.
 *
 * A service runs on the host whose "hold unit" holds its lock. The holders and waiters of these locks are known
 * already. One further "search" is made for each service:
 *
 * - Usually it reads the history of the lock from the cluster's log. That shows when the service was down.
 * - If the lock has only a "foreign" holder, which is no hold unit, it asks for the name of that holder's user.
 *
 * The walk sends nothing itself. While it is not done, the caller sends service_walk_request and passes the answer to
 * service_walk_take. A search that fails is no error: the service is then judged from what is known. */
#pragma once

#include "report/outage.h"
#include "report/problems.h"

enum walk_state { WALK_READS_HISTORY, WALK_READS_USER_NAME, WALK_DONE };

/* Only problems_walk.c changes it. It owns no memory. */
struct service_walk {
        enum walk_state state;
        struct problems *problems; /* has the services, and gets their problems */
        uint64_t log_end;          /* the index of the newest entry that is of interest */
        size_t services_begun;
        unsigned searches_left;
        const struct service *service; /* of the present search */

        /* WALK_READS_HISTORY */
        uint64_t after_index;         /* the next page begins after this entry */
        struct service_outage outage; /* sums up the pages so far */

        /* WALK_READS_USER_NAME */
        char principal[LIMIT_LOCK_NAME_BYTES + 1]; /* the foreign holder, such as "uid:1000@web1" */
};

/* problems->services must be complete. If there is no service, the walk is done at once. */
void service_walk_begin(struct service_walk *walk, struct problems *problems, uint64_t log_end);
/* The texts of the request are valid until service_walk_take. */
struct dlock_request service_walk_request(const struct service_walk *walk);
/* Takes an answer with any outcome. */
void service_walk_take(struct service_walk *walk, const struct dlock_answer *answer);

/* outage.h - finds out when a service has not run, from the states in the history of its lock (ADD-ONS.md O16).
 *
 * A service runs on the host that holds its lock. That holder reports each phase, such as starting or running. A token
 * identifies one hold, so it changes when the service moves to another host.
 *
 * The history is the same on all nodes, and goes on through restarts and moves. So no host has to keep a count. */
#pragma once

#include "report/downtime.h"
#include "report/services.h"

/* This number of crashes is a "crash loop". */
#define OUTAGE_LOOP_CRASHES 3

/* A service is up if its holder reports a phase in which clients can use it, and down in the other phases. After an
 * entry without a state, such as a release or a grant, its availability is unknown. That time does not count as time
 * down. */
enum availability { AVAILABILITY_UNKNOWN, AVAILABILITY_UP, AVAILABILITY_DOWN };

/* An entry of the history. It describes the service from wall_ms until the next entry. */
struct outage_entry {
        uint64_t wall_ms, token;
        enum availability availability;
        enum service_phase phase; /* not set with AVAILABILITY_UNKNOWN */
};

/* Sums up the entries that were replayed so far, and begins as all zero. problems_service.c judges the result.
 * A "run" lasts while the service is up, and an "outage" from one run to the next. */
struct service_outage {
        struct outage_entry last;
        bool expects_start;     /* the service is starting, or its next holder has yet to start it */
        uint64_t since_wall_ms; /* when the present run or outage began; 0: there was no entry yet */

        /* These two tell an ordinary restart from a service that is stuck. A run is "good" until a start or a check
         * fails, because until then it suggests that the service will come back. */
        uint64_t good_run_ms; /* the length of the latest run; 0: there is no good run */
        uint64_t phase_ms;    /* for how long the service has been down in last.phase */

        /* These two tell a service that comes and goes from one that stays away. */
        uint64_t ran_until_wall_ms; /* when it was last running or failing; 0: not in this history */
        unsigned failed_starts;     /* since then */

        uint64_t released_wall_ms; /* when a holder that had reported a phase last released the lock */
        bool is_released;          /* the last entry is a release */
        bool is_first_start;       /* it was off on purpose, and has only been starting since */

        struct downtime downtime; /* the sums of the last ten minutes */

        /* The last state that has reported a crash loop. It is needed while the service moves to another host. */
        struct service_state crashed;
        uint64_t crashed_wall_ms;  /* 0: there was none */
        uint64_t relapsed_wall_ms; /* of the last state that has reported several relapses; 0: there was none */
};

/* Takes the next entry of the history. */
void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event);
/* Call this after the last entry, with the present holder of the lock. It adds the time until now. */
void outage_follow_holder(struct service_outage *outage, const struct service_host *holder);
/* Returns true if a service that is up has run for long enough to call its problem over. */
bool outage_is_over(const struct service_outage *outage);
/* Returns true if a service that does not run now is in more than a restart or a move. */
bool outage_is_total(const struct service_outage *outage, const struct service *service);

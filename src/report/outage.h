/* outage.h - finds out when a service has not run, from the states in the history of its lock (SAFETY.md O16).
 *
 * A service runs on the host that holds its lock. That holder reports each phase, such as starting or running. A token
 * identifies one hold, so it changes when the service moves to another host.
 *
 * The history is the same on all nodes, and goes on through restarts and moves. So no host has to keep a count. */
#pragma once

#include "report/services.h"

/* A service needs a person if it was down for OUTAGE_LIMIT_MS (five minutes) within a "window" of ten minutes. */
#define OUTAGE_LIMIT_MS LIMIT_AWAY_MS
#define OUTAGE_WINDOW_MS UINT64_C(600000)
/* The alarm looks only every five minutes, and must not miss a bad window between two looks. So there are 30 windows:
 * window 0 ends now, window 1 has ended 10 s ago, and so on. */
#define OUTAGE_STEP_MS UINT64_C(10000)
#define OUTAGE_WINDOWS (LIMIT_AWAY_MS / OUTAGE_STEP_MS)
/* An ordinary restart of a service takes less than this time. */
#define OUTAGE_RESTART_MS UINT64_C(60000)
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

/* Sums up the entries that were replayed so far, and begins as all zero. problems/problems_service.c judges the result.
 * A "run" lasts while the service is up, and an "outage" from one run to the next. */
struct service_outage {
        struct outage_entry last;
        bool expects_start;     /* the service is starting, or its next holder has yet to start it */
        uint64_t since_wall_ms; /* when the present run or outage began; 0: there was no entry yet */

        /* These two tell an ordinary restart from a service that is stuck. A run is "good" until a start or a check
         * fails, because until then it suggests that the service will come back. */
        uint64_t good_run_ms; /* the length of the latest run; 0: there is no good run */
        uint64_t phase_ms;    /* for how long the service has been down in last.phase */

        uint64_t window_down_ms[OUTAGE_WINDOWS]; /* the time down in each window */
        uint64_t worst_window_ms;                /* the time down that is compared with OUTAGE_LIMIT_MS */

        /* These describe the outages in window 0. They tell one long outage from many short ones. */
        uint64_t count, longest_outage_ms, present_outage_ms;
        uint64_t first_wall_ms; /* when the first of them began */

        /* The last state that has reported a crash loop. It is needed while the service moves to another host. */
        struct service_state crashed;
        uint64_t crashed_wall_ms; /* 0: there was none */
};

/* Takes the next entry of the history. */
void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event);
/* Call this after the last entry, with the present holder of the lock. It adds the time until now. */
void outage_follow_holder(struct service_outage *outage, const struct service_host *holder);
/* Returns true if a service that is up has run for long enough to call its problem over. */
bool outage_is_over(const struct service_outage *outage);

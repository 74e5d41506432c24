/* outage.h - finds out when a service has not run, from the states in the history of its lock (O16).
 *
 * The history is the same on all nodes, and goes on through restarts and moves. So no host has to keep a count. */
#pragma once

#include "report/services.h"

/* A service needs a person if it was down for OUTAGE_LIMIT_MS (five minutes) within a "window" of ten minutes. */
#define OUTAGE_LIMIT_MS LIMIT_AWAY_MS
#define OUTAGE_WINDOW_MS UINT64_C(600000)
/* The alarm looks only every five minutes. So the windows that have ended in that time count too, one for each step. */
#define OUTAGE_STEP_MS UINT64_C(10000)
#define OUTAGE_WINDOWS (LIMIT_AWAY_MS / OUTAGE_STEP_MS)
/* An ordinary restart takes less. */
#define OUTAGE_RESTART_MS UINT64_C(60000)
/* So many crashes are a loop. The service moves then, so the alarm waits for one more. */
#define OUTAGE_LOOP_CRASHES 3

/* A service is up if its holder reports a phase in which clients can use it, and down in the other phases. After an
 * entry without a state, such as a release or a grant, its availability is unknown. That time does not count as time
 * down. */
enum availability { AVAILABILITY_UNKNOWN, AVAILABILITY_UP, AVAILABILITY_DOWN };

/* An entry of the history. It describes the service from wall_ms until the next entry. */
struct outage_entry {
        uint64_t wall_ms, token;
        enum availability availability;
        enum service_phase phase;
};

/* Sums up the history as far as it was replayed. It begins as all zero. */
struct service_outage {
        struct outage_entry last;
        uint64_t since_wall_ms; /* when the present run or outage began; 0: not known */
        uint64_t run_ms;        /* the length of the latest run; 0: a start or a check has failed since */
        uint64_t phase_ms;      /* for how long the service has been down in last.phase */

        uint64_t down_ms[OUTAGE_WINDOWS]; /* the time down in each window, newest first */
        uint64_t worst_window_ms;         /* the most in a window that has ended during an outage */

        /* The outages in the newest window: their number, and the time down of the longest and of the present one. */
        uint64_t count, longest_ms, present_ms;
        uint64_t first_wall_ms; /* when the first of them began */

        uint64_t crashed_wall_ms;     /* of the last state that told of a crash loop; 0: none */
        struct service_state crashed; /* that state */
};

/* Takes the next entry of the history. */
void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event);
/* After the last entry, this adds the time until now, and the grant to a waiter, which has no entry of its own. */
void outage_follow_holder(struct service_outage *outage, const struct service_host *holder);
/* For a service that is up: it has run for long enough to call its problem over. */
bool outage_is_over(const struct service_outage *outage);

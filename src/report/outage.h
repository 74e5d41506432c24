/* outage.h - finds out when a service has not run, from the states in the history of its lock (O16).
 *
 * The history is the same on all nodes, and goes on through restarts and moves. So no host has to keep a count. */
#pragma once

#include "report/services.h"

/* A service needs a person if it was down for LIMIT_AWAY_MS within this time. */
#define OUTAGE_WINDOW_MS UINT64_C(600000)
/* The alarm looks only every five minutes. So the windows that have ended in that time count too, in these steps. */
#define OUTAGE_STEP_MS UINT64_C(10000)
/* An ordinary restart takes less. */
#define OUTAGE_RESTART_MS UINT64_C(60000)
/* So many crashes are a loop. The service moves then, so the alarm waits for one more. */
#define OUTAGE_LOOP_CRASHES 3

/* It begins as all zero. */
struct service_outage {
        uint64_t since_wall_ms; /* when the service last began or ceased to serve; 0: not known */
        uint64_t run_ms;        /* the length of its latest run; 0: a start or a check has failed since */

        /* The last entry. */
        uint64_t last_wall_ms, token;
        bool serves, is_down; /* it is the state of a holder that serves, or of one that does not */
        enum service_phase phase;
        uint64_t phase_ms; /* for how long the service has been down in that phase */

        /* The time down in each window, newest first, and the most in any window that has ended during an outage. */
        uint64_t sums_ms[LIMIT_AWAY_MS / OUTAGE_STEP_MS], worst_ms;
        /* The outages in the newest window: their number, the longest one, and the present one. */
        uint64_t count, longest_ms, present_ms;
        uint64_t first_wall_ms; /* when the first of them began */

        uint64_t crashed_wall_ms;     /* of the last state that told of a crash loop; 0: none */
        struct service_state crashed; /* that state */
};

/* Takes the next entry of the history. */
void outage_follow_entry(struct service_outage *outage, const struct dlock_event *event);
/* After the last entry, this adds the time until now, and the grant to a waiter, which has no entry of its own. */
void outage_follow_holder(struct service_outage *outage, const struct service_host *holder);
/* For a service that serves: it has done so for long enough to call its problem over. */
bool outage_is_over(const struct service_outage *outage);

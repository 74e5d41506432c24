/* downtime.h - adds up for how long a service was down lately, so that short outages count together (ADD-ONS.md O16).
 *
 * The caller adds the spans in which it was down, oldest first. Each is added to all ten-minute "windows" that it
 * overlaps. Say it was down from 12:03:00 to 12:04:00, and it is 12:13:30 now. Window 0 begins at 12:03:30, and gets 30
 * of these 60 s. Window 1 begins 10 s earlier, and gets 40 s. All times are wall times. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/* A service needs a person if it was down for OUTAGE_LIMIT_MS (five minutes) within a "window" of ten minutes. */
#define OUTAGE_LIMIT_MS LIMIT_AWAY_MS
#define OUTAGE_WINDOW_MS UINT64_C(600000)
/* The alarm looks only every five minutes, and must not miss a bad window between two looks. So there are 30 windows:
 * window 0 ends now, window 1 has ended 10 s ago, and so on. */
#define OUTAGE_STEP_MS UINT64_C(10000)
#define OUTAGE_WINDOWS (LIMIT_AWAY_MS / OUTAGE_STEP_MS)
/* An ordinary restart of a service takes less than this time. */
#define OUTAGE_RESTART_MS UINT64_C(60000)

/* It begins as all zero, and only downtime.c changes it. */
struct downtime {
        uint64_t window_down_ms[OUTAGE_WINDOWS]; /* the time down in each window */
        uint64_t worst_window_ms;                /* the time down that is compared with OUTAGE_LIMIT_MS */

        /* These describe the outages in window 0. They tell one long outage from many short ones. */
        uint64_t count, longest_outage_ms, present_outage_ms;
        uint64_t first_wall_ms; /* when the first of them began */
};

/* Adds a span of the present outage, which began at outage_began_ms. */
void downtime_add(struct downtime *downtime, uint64_t outage_began_ms, uint64_t from_ms, uint64_t until_ms);
/* Lets the next span belong to a new outage. */
void downtime_end_outage(struct downtime *downtime);

enum downtime_pattern {
        DOWNTIME_TOLERABLE,      /* no window has reached OUTAGE_LIMIT_MS */
        DOWNTIME_PRESENT_OUTAGE, /* the present outage alone has reached it */
        DOWNTIME_MOSTLY_ONE, /* beside the longest outage, all others together were shorter than an ordinary restart */
        DOWNTIME_SEVERAL,    /* several outages add up */
};

enum downtime_pattern downtime_judge(const struct downtime *downtime);
/* A problem is not over while it is likely to return. Returns for how long the service must run steadily first. */
uint64_t downtime_probation_ms(const struct downtime *downtime);

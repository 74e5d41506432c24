/* due.h - who runs a job with a schedule (ADD-ONS.md L7).
 *
 * A run belongs to a due time. Clients compute due times, so nodes need no calendar and no time zone.
 * A client asks due_judge before it wants the lock. The leader asks it again before it accepts the run.
 * Pure. Wall times are on the clock of some client, which may be wrong. Ages are those of the cluster
 * (SAFETY.md T8). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The due times that one start of a job has computed on its host. */
struct due_start {
        uint64_t before_wall_ms; /* the due time before the latest one */
        uint64_t due_wall_ms;    /* the latest due time */
        uint64_t next_wall_ms;   /* the first due time after now */
        uint64_t now_wall_ms;
        bool until_success;
};

/* A time zone as its minutes east of UTC. So zones with other names and the same clock are equal. */
struct due_zone {
        int16_t january_min, july_min;
};

static inline bool due_zone_equal(struct due_zone a, struct due_zone b)
{
        return a.january_min == b.january_min && a.july_min == b.july_min;
}

/* The record of the job in the cluster. All zero: the job is unknown. */
struct due_record {
        uint64_t done_wall_ms;      /* the last due time that was begun, or the time of the declaration */
        uint64_t next_wall_ms;      /* the due time after it; 0: the job has no schedule */
        uint64_t next_age_ms;       /* the same moment as an age */
        uint64_t tries;             /* how many runs have begun for done_wall_ms; a success sets it to 0 */
        uint64_t period_end_age_ms; /* the last run forbids another one until this age; 0: it does not */
        bool may_repeat;            /* reset-period has allowed one more run */
        bool is_running;
        bool is_paused;
};

/* The numbers are in log entries. */
enum due_verdict {
        DUE_SKIP = 0,
        DUE_FIRST = 1,    /* the due time is new */
        DUE_RETRY = 2,    /* with until_success, after a failure */
        DUE_REPEAT = 3,   /* after reset-period */
        DUE_STAND_BY = 4, /* with until_success, while a run may still fail */
};

enum due_verdict due_judge(const struct due_record *record, const struct due_start *start, uint64_t age_ms);

/* Call this before a run with the verdict DUE_FIRST. The due times from the returned wall time until just before
 * start->due_wall_ms were missed. Returns UINT64_MAX if the job has no schedule yet, and so has missed nothing. */
uint64_t due_missed_from(const struct due_record *record, const struct due_start *start, uint64_t age_ms);

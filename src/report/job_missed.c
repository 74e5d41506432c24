#include "report/job_missed.h"

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "format/calendar.h"

/* The due time after this one, in the zone of this host; 0: none. */
static uint64_t find_next_due(const struct job *job, uint64_t wall_ms)
{
        struct calendar calendar;

        if (wall_ms >= LIMIT_DUE_WALL_MS || !calendar_parse(job->schedule, &calendar, NULL))
                return 0;
        return (uint64_t)calendar_next(&calendar, (int64_t)(wall_ms / 1000)) * 1000;
}

uint64_t jobs_next_wall_ms(const struct job *job)
{
        return job->age_ms < job->due.next_age_ms ? job->due.next_wall_ms : find_next_due(job, clock_wall_ms());
}

/* Lists first_wall_ms, and the following due times up to last_wall_ms. Returns their number. */
static size_t list_due_times(const struct job *job, uint64_t first_wall_ms, uint64_t last_wall_ms,
                             uint64_t ret_wall_ms[JOBS_MISSED_MAX])
{
        uint64_t wall_ms = first_wall_ms;
        size_t found = 0;

        do {
                ret_wall_ms[found++] = wall_ms;
                wall_ms = find_next_due(job, wall_ms);
        } while (found < JOBS_MISSED_MAX && wall_ms != 0 && wall_ms <= last_wall_ms);
        return found;
}

size_t jobs_missed_times(const struct job *job, uint64_t ret_wall_ms[JOBS_MISSED_MAX])
{
        if (!*job->schedule || job->age_ms < job->due.next_age_ms)
                return 0;

        /* The first due time without a run is known both as a wall time and as an age. That gives the present wall time
         * without this host's clock: if 04:00 was due 90 minutes of age ago, it is 05:30. */
        const uint64_t now_wall_ms = job->due.next_wall_ms + (job->age_ms - job->due.next_age_ms);
        const size_t count = list_due_times(job, job->due.next_wall_ms, now_wall_ms, ret_wall_ms);

        /* If the list is full, later due times were probably left out. So all its times count as missed. */
        if (count == JOBS_MISSED_MAX)
                return count;
        /* The latest due time can still get its run. It counts only after its grace, and only with JOB_MISSED. */
        const bool is_grace_over = ret_wall_ms[count - 1] + job->grace_ms <= now_wall_ms;
        return is_grace_over && job->late_reason == JOB_MISSED ? count : count - 1;
}

size_t jobs_missed_before(const struct job *job, const struct job_run *run, uint64_t ret_wall_ms[JOBS_MISSED_MAX])
{
        if (run->missed == 0)
                return 0;
        const size_t count = list_due_times(job, run->missed_wall_ms, run->due_wall_ms - 1, ret_wall_ms);
        /* If today's schedule gives another number than the run has recorded, the schedule has changed since. */
        return count == MIN(run->missed, (uint64_t)JOBS_MISSED_MAX) ? count : 1;
}

/* job_state.c - judges a job from its record: whether it is late, failing or unreliable, and which runs it has missed.
 *
 * job->age_ms is the present time, as an age of the cluster. The job is late when that reaches job->late_age_ms.
 * job_judge then answers two questions, each with an enum job_trouble:
 *
 * - late_reason: why is the job late? It is JOB_WELL if the job is not late.
 * - condition: what are people told? That is the same, except that a failed run is told at once, before the job is
 *   late, and that nothing is told about a paused or removed job.
 *
 * job->unwatched_age_ms is not 0 if a person has dismissed the job's trouble, as by a reset or a pause, and no run has
 * succeeded since.
 *
 * job->runs has the newest run first. So run + 1 is the run before, and of two pointers the greater is the older. */
#include "report/job_state.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/fields.h"
#include "base/os/clock.h"
#include "base/text.h"
#include "format/calendar.h"
#include "format/note.h"
#include "format/principal.h"
#include "format/rule.h"
#include "report/job_hosts.h"

/* A job may leave processes behind in only some of its runs, and the alarm checks only every 5 minutes. So such a run
 * is still reported for this time, although newer runs have followed. */
#define KILLS_KEPT_MS 1800000
/* The section on unreliable jobs explains these. */
#define UNRELIABLE_FAILURES 5
#define UNRELIABLE_SERIES 3
#define RELIABLE_SUCCESSES 10

size_t job_last_ended_index(const struct job *job)
{
        return job->due.is_running ? 1 : 0;
}

const struct job_run *job_last_ended(const struct job *job)
{
        const size_t last = job_last_ended_index(job);

        return last < job->run_count ? &job->runs[last] : NULL;
}

bool job_run_has_failed(const struct job_run *run)
{
        return run && run->result != JOB_OK && run->result != JOB_RUNS;
}

/* --- late and failing jobs --- */

/* job->late says only that some deadline has passed. This finds out which: that for the start of the next run, for the
 * end of the present run, or for a success. */
static enum job_trouble find_late_reason(const struct job *job)
{
        const bool is_start_overdue = job->age_ms >= job->due.next_age_ms + job->grace_ms;
        /* A run that holds up the next one is hung once it has lasted for the grace. Any other run gets one day
         * (LIMIT_DUE_RUN_MS) more. */
        const uint64_t hung_after_ms = job->grace_ms + (is_start_overdue ? 0 : LIMIT_DUE_RUN_MS);

        if (!job->late)
                return JOB_WELL;
        if (!*job->schedule)
                return JOB_NO_SUCCESS;
        if (!job->due.is_running && is_start_overdue)
                return JOB_MISSED;
        if (job->due.is_running && (uint64_t)job->runs[0].took_ms >= hung_after_ms)
                return JOB_HANGS;
        return job_run_has_failed(job_last_ended(job)) ? JOB_FAILING : JOB_NO_SUCCESS;
}

static enum job_trouble find_condition(const struct job *job)
{
        /* A person can dismiss the trouble of a late job with a reset. may_repeat is true from a reset until the next
         * run begins, so here it shows that the last run came before the reset. */
        const bool was_reset_after_last_run = job->unwatched_age_ms != 0 && job->due.may_repeat;
        const bool is_failing = job_run_has_failed(job_last_ended(job)) && !was_reset_after_last_run;

        if (job->removed || job->due.is_paused)
                return JOB_WELL;
        /* A missed or hung run is newer than the last failure, so it comes first. */
        if (job->late_reason == JOB_MISSED || job->late_reason == JOB_HANGS)
                return job->late_reason;
        return is_failing ? JOB_FAILING : job->late_reason;
}

static int compare_times(const void *a, const void *b)
{
        return (*(const int64_t *)a > *(const int64_t *)b) - (*(const int64_t *)a < *(const int64_t *)b);
}

static uint64_t find_median_ms(const struct job *job)
{
        int64_t times[LIMIT_JOB_RUNS];
        size_t count = 0;

        for (size_t i = 0; i < job->run_count; i++)
                if (job->runs[i].result == JOB_OK)
                        times[count++] = job->runs[i].took_ms;
        qsort(times, count, sizeof(times[0]), compare_times);
        return count > 0 ? (uint64_t)times[count / 2] : 0;
}

void job_judge(struct job *job)
{
        job->due.is_running = job->runs->result == JOB_RUNS;
        job->late = job->late_age_ms != 0 && job->age_ms >= job->late_age_ms;
        job->late_reason = find_late_reason(job);
        job->condition = find_condition(job);
        /* The messages of the alarm are recorded as runs. Its first test alone should not make a job appear in lists.
         */
        const bool is_alarm_test = text_after(job->name, RULE_ALARM) && text_after(job->note, NOTE_ALARM_TEST);
        job->is_hidden = job->removed || (is_alarm_test && job->run_count == 1);
        job->usual_ms = find_median_ms(job);
        /* The node counts a run as a failure until it has succeeded. For a run that still goes on, take back that
         * failure, and the backoff that would follow it. */
        if (job->due.is_running && job->failures > 0) {
                job->failures--;
                job->pause_left_ms = 0;
        }
}

bool job_has_recovered(const struct job *job)
{
        const struct job_run *ended = job_last_ended(job);

        return !job->removed && job->unwatched_age_ms == 0 && ended && ended->result == JOB_OK;
}

uint64_t job_failing_since(const struct job *job)
{
        const struct job_run *run = job_last_ended(job);

        while (run + 1 < job->runs + job->run_count && run[1].result != JOB_OK)
                run++;
        return run->since_wall_ms + (uint64_t)MAX(run->took_ms, INT64_C(0));
}

/* --- unreliable jobs --- */

/* An ordinary failure is over with the next success. But a job that fails every other time would then cause endless
 * messages, so it gets one lasting problem instead. A job is unreliable if all of this holds for its stored runs:
 *
 * 1. It has at least 5 failures that no retry has repaired.
 * 2. Its failures form at least 3 series. A "series" is one or more failures in a row: "fail fail ok fail" has two.
 * 3. It has not succeeded 10 times since the last failure, and no person has dismissed its trouble, as by a reset.
 * 4. The failures are not just one outage of one host.
 * 5. The unrepaired failures are at least a quarter of its runs. If only this is lacking, the job is "doubtful". */

/* A retry has the same due time as the failed run. With --every (expect_ms), it begins in the same period. */
static bool has_successful_retry(const struct job *job, const struct job_run *run)
{
        uint64_t end_wall_ms = job->expect_ms == 0 ? 0 : run->since_wall_ms + run_period_ms(RUN_EVERY, job->expect_ms);

        for (const struct job_run *later = job->runs; later < run; later++) {
                const bool is_retry = run->due_wall_ms != 0 ? later->due_wall_ms == run->due_wall_ms
                                                            : later->since_wall_ms < end_wall_ms;

                if (is_retry && later->result == JOB_OK)
                        return true;
        }
        return false;
}

/* For rule 2. A host is "broken" while the job keeps failing there, and succeeds elsewhere. That is reported as a
 * problem of its own, so the failures of that host since it broke begin no series. */
static size_t count_series(const struct job *job)
{
        const struct job_run *broke_at = job_hosts_find_broken(job).first_failure;
        bool is_in_series = false;
        size_t count = 0;

        for (const struct job_run *run = job->runs; run < job->runs + job->run_count; run++) {
                /* run <= broke_at means that the run is the first failure of that host, or a newer one. */
                const bool is_excused = broke_at && run <= broke_at && strcmp(run->host, broke_at->host) == 0;

                if (!job_run_has_failed(run)) {
                        is_in_series = false;
                } else if (!is_in_series && !is_excused) {
                        is_in_series = true;
                        count++;
                }
        }
        return count;
}

/* For rule 4. Once a broken host is repaired, count_series no longer excuses its failures, but they are still stored.
 * This recognizes them: from the oldest failure to the newest, one host has always failed, and the others never. */
static bool is_outage_of_one_host(const struct job_failures *failures)
{
        for (const struct job_run *run = failures->newest; run <= failures->oldest; run++) {
                const bool is_on_that_host = strcmp(run->host, failures->newest->host) == 0;

                if (job_run_has_failed(run) != is_on_that_host)
                        return false;
        }
        return true;
}

/* O13: one series of failures ends with a success. Only failures that keep coming back make a job unreliable. */
struct job_failures job_count_failures(const struct job *job)
{
        const struct job_run *last = job_last_ended(job);
        struct job_failures failures = { .reliability = JOB_RELIABLE };
        size_t unrepaired = 0;

        for (const struct job_run *run = last; run && run < job->runs + job->run_count; run++) {
                failures.ended++;
                if (!job_run_has_failed(run))
                        continue;
                failures.failed++;
                /* Only a job with --until-success is expected to need retries. */
                unrepaired += !(job->until_success && has_successful_retry(job, run));
                failures.newest = failures.newest ?: run;
                failures.oldest = run;
        }
        if (!failures.newest || unrepaired < UNRELIABLE_FAILURES || count_series(job) < UNRELIABLE_SERIES)
                return failures;
        /* The failures no longer count after a reset or enough successes, or if one host is to blame. */
        const ptrdiff_t successes_since = failures.newest - last;
        if (job->unwatched_age_ms != 0 || successes_since >= RELIABLE_SUCCESSES || is_outage_of_one_host(&failures))
                return failures;
        /* To be unreliable, the job must also have failed in at least a quarter of its runs. */
        failures.reliability = 4 * unrepaired >= failures.ended ? JOB_UNRELIABLE : JOB_DOUBTFUL;
        return failures;
}

/* --- other facts about the runs --- */

const struct job_run *job_find_killing_run(const struct job *job)
{
        const struct job_run *last = job_last_ended(job), *end = job->runs + job->run_count;

        for (const struct job_run *run = last; run && run < end; run++) {
                /* If the next newer run has the same due time, somebody has repeated this run to try a repair. Then
                 * only the repeat counts. Without a schedule, all due times are 0, so only the last run counts. */
                const bool was_repeated = run > last && run->due_wall_ms == run[-1].due_wall_ms;

                if (was_repeated || run->since_wall_ms + KILLS_KEPT_MS < last->since_wall_ms)
                        break;
                if (run->has_killed_processes)
                        return run;
        }
        return NULL;
}

static bool has_run_of_root(const struct job *job)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (principal_is_root(job->runs[i].user) && !job->runs[i].is_for_other_user)
                        return true;
        return false;
}

bool job_is_of_root(const struct job *job)
{
        return has_run_of_root(job) || principal_is_root(job->user);
}

bool job_run_is_foreign(const struct job *job, const struct job_run *run)
{
        return has_run_of_root(job) && !principal_is_root(run->user);
}

enum job_output job_find_output(const struct job *job)
{
        const char *suffix = strrchr(job->unit, '.');

        if (strcmp(job->unit, "cron.service") == 0)
                return JOB_IN_MAIL;
        return suffix && strcmp(suffix, ".service") == 0 ? JOB_IN_JOURNAL : JOB_IN_TERMINAL;
}

/* --- due times --- */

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

/* job_begin.c - applies the entries that begin a run: DUE if the run is for a due time, and otherwise BEGIN.
 *
 * A job must not run again during its "period", which starts at period->age_ms and ends at period->end_ms. The leader
 * has already accepted the run, as one of three kinds:
 * - A first run starts a new period.
 * - A "retry" follows a failed run, and leaves the period as it is.
 * - An "extra run" follows a "reset", with which a person has ended the period early (state.may_repeat). It continues
 *   the period that was reset.
 *
 * Both entries change a decoded copy of the job, which is all zero for a new job. They take the same steps:
 * 1. Save the old state in job->undo. The run is "taken back" if its command never starts (job_end.c).
 * 2. Add the run, and record with lock_period_use that its hold has used the period.
 * 3. Update when the next success is expected. Without one by then, the alarm reports the job as late. */
#include <assert.h>
#include <string.h>

#include "lock/job_apply.h"

/* Adds a run for the hold as job->runs[0]. If the list is full, the oldest run is dropped.
 *
 * If root makes the extra run of another user's job, a mark keeps root from becoming the owner (SAFETY.md L14). */
static void add_run(const struct lock_table *table, struct lock_job *job, const struct lock_record *hold)
{
        const bool is_for_other_user = lock_job_repeats_for_other_user(table, job, &hold->account->principal);
        struct holder holder;

        job->run_count = MIN(job->run_count + 1, (uint64_t)LIMIT_JOB_RUNS);
        (void)memmove(job->runs + 1, job->runs, (size_t)(job->run_count - 1) * sizeof(job->runs[0]));
        job->runs[0] = (struct lock_run){ .token = hold->token, .wall_ms = table->last_wall_ms };
        job->runs[0].is_for_other_user = is_for_other_user;
        job->state.holder = holder_view_without_state(lock_record_holder(hold));
        (void)holder_get(job->state.holder, &holder);
        (void)memcpy(job->runs[0].host, holder.host, sizeof(holder.host));
        (void)strcpy(job->runs[0].user, lock_job_user_of(&hold->account->principal).text);
}

/* Moves the period of an extra run back to the start of the period that was reset (SAFETY.md L10). So an extra run by
 * hand does not delay the next regular one. period_ms is the length that the period gets.
 *
 * For example, a period of 20 hours starts at 01:00. After a reset and an extra run at 09:00, it still ends at 21:00.
 *
 * Nothing happens if the old period would be over by now, or if there was no reset, so that reset_end_ms is 0. */
static void continue_if_reset(const struct lock_table *table, struct period_record *period,
                              const struct lock_job_state *state, uint64_t period_ms)
{
        if (age_now_ms(table) < MIN(state->reset_end_ms, state->reset_start_ms + period_ms)) {
                period->age_ms = state->reset_start_ms;
                period->end_ms = state->reset_start_ms + period_ms;
        }
}

/* --- BEGIN: a run without a due time --- */

/* With --every, a success is expected within expect_ms after expected_since_ms. Any user can set that expectation, but
 * only the owner or root can take one away. */
static void update_expectation(const struct lock_table *table, struct lock_job *job, const struct lock_fields *begin,
                               bool is_by_owner)
{
        const bool has_every = begin->run & RUN_EVERY;
        /* A reset can clear expect_ms too, so the --every of an extra run does not count as new (SAFETY.md L10). */
        const bool is_every_new = has_every && job->state.expect_ms == 0 && !job->state.may_repeat;

        if (is_by_owner && table->level >= LEVEL_DUE) {
                /* The owner's command line replaces the old schedule or --every. A late job stays late only if one
                 * --every replaces another. Otherwise its lateness ends here, although no run has succeeded. */
                if (lock_job_is_scheduled(&job->state) || !has_every)
                        lock_job_prevent_false_recovery(job, age_now_ms(table));
                job->state.schedule = (struct lock_schedule){ .tries = 0 };
                job->state.expect_ms = 0;
                lock_job_revive(job);
        }
        if (has_every)
                job->state.expect_ms = begin->period_ms;
        /* Lateness normally counts from the last success. For a new job or a new --every, it counts from now. */
        if (job->run_count == 1 || is_every_new)
                job->state.expected_since_ms = age_now_ms(table);
}

void lock_job_begin(struct lock_table *table, const struct lock_fields *begin)
{
        const struct lock_record *hold = lock_table_get_hold(table, &begin->name, begin->token);
        struct period_record *period = lock_table_get_period(table, &begin->name);
        const uint64_t period_ms = run_period_ms(begin->run, begin->period_ms);
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);

        assert(hold);
        /* If the job runs a second time within one period, the leader has accepted that as a retry (SAFETY.md L5). */
        const bool is_retry = is_job && lock_job_is_repeated(table, period, &job, hold, begin, table->last_cluster_ms);
        const bool is_by_owner = lock_job_may_change(table, period, &job, &hold->account->principal);

        if (period)
                lock_job_save_undo(&job, period);
        period = lock_period_use(table, hold, &begin->name, is_retry ? KEEP_PERIOD : period_ms);
        /* The client wants no record, or the cluster or the user has reached the limit of jobs. The period applies all
         * the same. */
        if (begin->run & RUN_UNRECORDED)
                return;

        period->names_user = true; /* the stored row of a job always includes its user */
        add_run(table, &job, hold);
        update_expectation(table, &job, begin, is_by_owner);

        /* If the job was reset, this is its extra run. But the extra run of a job with a schedule must be a DUE. */
        if (!lock_job_is_scheduled(&job.state)) {
                /* With --once-for KEY, a period counts for one key, and is never continued. state.kind still has
                 * the flags of the previous run. */
                const bool has_key = (begin->run & RUN_ONCE_FOR) || (job.state.kind & RUN_ONCE_FOR);

                if (!has_key)
                        continue_if_reset(table, period, &job.state, period_ms);
                lock_job_use_up_repeat(&job);
        }

        job.state.kind = begin->run & (RUN_UNTIL_SUCCESS | RUN_ONCE_FOR);
        /* A run counts as a failure until it has succeeded. */
        job.state.failures = is_retry ? job.state.failures + 1 : 1;
        job.state.changed_ms = age_now_ms(table);
        lock_job_write(table, period, &job);
}

/* --- DUE: a run for a due time --- */

/* The first run for a due time also begins a period, and this function returns its length. Other hosts may still start
 * the same job with --every. They ignore the schedule, so only the period keeps them from running the job again. The
 * period ends two thirds of the way to the next due time, so those hosts skip this due time but not the next one. */
static uint64_t first_run_period_ms(const struct due_start *start)
{
        uint64_t end_ms = start->next_wall_ms - (start->next_wall_ms - start->due_wall_ms) / 3;

        /* A run that begins after end_ms gets a period of 1 ms. 0 would mean KEEP_PERIOD. */
        return end_ms > start->now_wall_ms ? MIN(end_ms - start->now_wall_ms, LIMIT_PERIOD_MS) : 1;
}

/* Only the first run for a due time advances the schedule (SAFETY.md L7). The run is job->runs[0] already. */
static void advance_schedule(const struct lock_table *table, const struct lock_fields *asked, struct lock_job *job,
                             bool is_by_owner)
{
        struct lock_run *run = &job->runs[0];

        /* If due times were missed, the first of them is the one that the schedule has expected until now. */
        run->missed = asked->due.missed;
        run->missed_wall_ms = asked->due.missed > 0 ? job->state.schedule.next_wall_ms : 0;
        if (is_by_owner && !run->is_for_other_user)
                lock_job_adopt_schedule(table, &job->state, asked, run->user);
        lock_schedule_move(&job->state.schedule, &asked->due.start, age_now_ms(table));
}

/* change->verdict is the kind of the run: DUE_FIRST, DUE_RETRY, or DUE_REPEAT for an extra run. "period" is NULL if the
 * lock has none yet. Returns the job's period. The caller stores *job. */
struct period_record *lock_job_begin_due(struct lock_table *table, const struct lock_change *change,
                                         struct period_record *period, struct lock_job *job)
{
        const struct lock_record *hold = lock_table_get_hold(table, &change->name, change->token);
        struct lock_schedule *schedule = &job->state.schedule;

        assert(hold);
        /* The table may have forgotten the job since the verdict. Then even a retry counts as a first run. */
        const bool lacks_schedule = !lock_job_is_scheduled(&job->state);
        const bool is_first = change->verdict == DUE_FIRST || lacks_schedule;
        const bool is_by_owner = lacks_schedule || lock_job_may_change(table, period, job, &hold->account->principal);

        /* Unlike a BEGIN, a DUE can be taken back only if it has saved a state. So a new job saves an empty period. */
        const struct period_record empty_period = { .client = hold->owner->id, .token = hold->token };
        lock_job_save_undo(job, period ?: &empty_period);
        add_run(table, job, hold);

        if (is_first) {
                period = lock_period_use(table, hold, &change->name, first_run_period_ms(&change->due.start));
                advance_schedule(table, &change->fields, job, is_by_owner);
        } else {
                period = lock_period_use(table, hold, &change->name, KEEP_PERIOD);
                continue_if_reset(table, period, &job->state, job->state.reset_end_ms - job->state.reset_start_ms);
        }
        lock_job_use_up_repeat(job);
        job->runs[0].due_wall_ms = schedule->done_wall_ms; /* the due time of the latest first run */

        /* Count this try. An extra run starts the count anew, so that it gets retries of its own. */
        if (change->verdict == DUE_REPEAT)
                schedule->tries = 0;
        lock_schedule_begin_run(schedule, age_now_ms(table));
        job->state.failures = schedule->tries;
        return period;
}

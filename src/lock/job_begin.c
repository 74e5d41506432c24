/* job_begin.c - applies the entries that begin a run: DUE if the run is for a due time, and otherwise BEGIN.
 *
 * A job must not run again during its "period", which lasts from period->age_ms to period->end_ms. The leader has
 * already accepted the run, as one of three kinds:
 * - A first run begins a new period.
 * - A "retry" follows a failed run, and leaves the period as it is.
 * - A "repeat" is the one extra run after a person has "reset" the period. It continues the period that was reset.
 *
 * A job with a schedule or --every is "watched": the alarm reports it as late if no run succeeds in time.
 * state.expect_ms is the time given with --every.
 *
 * Both entries work on a decoded copy of the job, which is all zero for a new job. If there is an old state, they
 * save it in job->undo, because the run is "taken back" if its command never starts (job_end.c). Then they add the run,
 * and update the period and what the alarm expects. */
#include <assert.h>
#include <string.h>

#include "lock/job_apply.h"

/* Saves the state of the job and of its period, so that the run that is about to begin can be taken back. */
static void prepare_undo(const struct period_record *period, struct lock_job *job)
{
        job->can_undo = true;
        job->undo.state = job->state;
        job->undo.client = period->client;
        job->undo.token = period->token;
        job->undo.age_ms = period->age_ms;
        job->undo.end_ms = period->end_ms;
}

/* Adds a run for the hold as job->runs[0]. If the list is full, the oldest run is dropped.
 *
 * If root repeats the job of another user, the run is marked with is_for_other_user, so that root does not become the
 * owner (L14). That depends on the reset and on the schedule, so call this function before either changes. */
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
        (void)lock_job_user_of(&hold->account->principal, job->runs[0].user);
}

/* The first run after a reset is a repeat. It does not begin a new period, but continues the period that was reset
 * (L10). So a repeat by hand does not delay the next regular run.
 *
 * For example, a period of 20 hours began at 01:00, and is reset and repeated at 09:00. It then still ends at 21:00. If
 * the old period would be over by now, the repeat begins a new period like any other run.
 *
 * period_ms is the length of the period that the repeat asks for. reset_age_ms and reset_end_ms are the start and the
 * end of the old period. Without a reset both are 0, and nothing happens. */
static void continue_if_reset(const struct lock_table *table, struct period_record *period,
                              const struct lock_job_state *state, uint64_t period_ms)
{
        if (age_now_ms(table) < MIN(state->reset_end_ms, state->reset_age_ms + period_ms)) {
                period->age_ms = state->reset_age_ms;
                period->end_ms = state->reset_age_ms + period_ms;
        }
}

/* A reset allows only one extra run, so that run uses it up. */
static void use_up_reset(struct lock_job_state *state)
{
        state->reset_age_ms = state->reset_end_ms = 0;
        state->may_repeat = false;
}

/* --- BEGIN: a run without a due time --- */

/* Updates what the alarm expects, after the run was added.
 * - Any user's --every sets the time in which a success is expected.
 * - Only the owner or root can take an expectation away. Their command line replaces the old schedule or --every. */
static void update_expectation(const struct lock_table *table, struct lock_job *job, const struct lock_fields *begin,
                               bool is_by_owner)
{
        struct lock_job_state *state = &job->state;
        const bool has_every = begin->run & RUN_EVERY;
        /* A reset may have cleared expect_ms, but it has then set may_repeat. The job still counts as watched (L10). */
        const bool was_watched = state->expect_ms != 0 || state->may_repeat;

        if (is_by_owner && table->level >= LEVEL_DUE) {
                if (lock_job_is_scheduled(state) || !has_every)
                        lock_job_note_unwatched(table, state);
                state->schedule = (struct lock_schedule){ .tries = 0 };
                state->expect_ms = 0;
                state->is_removed = false;
        }
        if (has_every)
                state->expect_ms = begin->period_ms;
        /* Lateness is normally measured from the last success. For a new or newly watched job, it counts from now. */
        if (job->run_count == 1 || (has_every && !was_watched))
                state->expected_since_ms = age_now_ms(table);
}

void lock_job_begin(struct lock_table *table, const struct lock_fields *begin)
{
        const struct lock_record *hold = lock_table_get_hold(table, &begin->name, begin->token);
        struct period_record *period = lock_table_get_period(table, &begin->name);
        const uint64_t period_ms = run_period_ms(begin->run, begin->period_ms);
        struct lock_job job;
        const bool is_job = lock_job_read(period, &job);

        assert(hold);
        /* lock_job_is_repeated says that the last period still lasts. The leader then accepts only a retry (L5). */
        const bool is_retry = is_job && lock_job_is_repeated(table, period, &job, hold, begin, table->last_cluster_ms);
        const bool is_by_owner = lock_job_may_change(table, period, &job, &hold->account->principal);

        /* Without a period there is nothing to save. Taking the run back then ends the new period. */
        if (period)
                prepare_undo(period, &job);
        period = lock_period_use(table, hold, &begin->name, is_retry ? KEEP_PERIOD : period_ms);
        /* The client wants no record, or the cluster or the user has reached the limit of jobs. The period applies all
         * the same. */
        if (begin->run & RUN_UNRECORDED)
                return;

        period->names_user = true; /* the stored row of a job always includes its user */
        add_run(table, &job, hold);
        update_expectation(table, &job, begin, is_by_owner);

        /* If neither root nor the owner runs the job, it keeps its schedule. A reset then waits for the next DUE. */
        if (!lock_job_is_scheduled(&job.state)) {
                /* With --once-for KEY in this run or the last, a period counts for one key, and is never continued. */
                const bool has_key = (begin->run | job.state.kind) & RUN_ONCE_FOR;

                if (!has_key)
                        continue_if_reset(table, period, &job.state, period_ms);
                use_up_reset(&job.state);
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

/* change->verdict is the leader's decision whether this is the first run for its due time, a retry or a repeat. Only a
 * first run begins a period and advances the schedule (L7). Returns the job's period. The caller stores *job. */
struct period_record *lock_job_begin_due(struct lock_table *table, const struct lock_change *change,
                                         struct period_record *period, struct lock_job *job)
{
        const struct lock_record *hold = lock_table_get_hold(table, &change->name, change->token);
        struct lock_schedule *schedule = &job->state.schedule;

        assert(hold);
        /* Without a schedule this is always a first run. The table may have forgotten the job since the verdict. */
        const bool lacks_schedule = !lock_job_is_scheduled(&job->state);
        const bool is_first = change->verdict == DUE_FIRST || lacks_schedule;
        const bool is_by_owner = lacks_schedule || lock_job_may_change(table, period, job, &hold->account->principal);

        if (period) {
                prepare_undo(period, job);
        } else {
                /* There is no earlier state. Taking this run back leaves no job, and an ended period of this hold. */
                job->can_undo = true;
                job->undo.client = hold->owner->id;
                job->undo.token = hold->token;
        }
        add_run(table, job, hold);
        if (is_first) {
                period = lock_period_use(table, hold, &change->name, first_run_period_ms(&change->due.start));
                /* The schedule has not moved yet, so its next due time is the first one that was missed. */
                job->runs[0].missed = change->due.missed;
                job->runs[0].missed_wall_ms = change->due.missed > 0 ? schedule->next_wall_ms : 0;
                if (is_by_owner && !job->runs[0].is_for_other_user)
                        lock_job_adopt_schedule(table, &job->state, &change->fields, job->runs[0].user);
                lock_schedule_move(schedule, &change->due.start, age_now_ms(table));
        } else {
                period = lock_period_use(table, hold, &change->name, KEEP_PERIOD);
                continue_if_reset(table, period, &job->state, job->state.reset_end_ms - job->state.reset_age_ms);
        }
        use_up_reset(&job->state);
        /* A first run has just moved done_wall_ms to its due time. Its retries and repeats share that time. */
        job->runs[0].due_wall_ms = schedule->done_wall_ms;
        /* A repeat starts the count of tries anew, so it gets retries of its own. */
        if (change->verdict == DUE_REPEAT)
                schedule->tries = 0;
        lock_schedule_begin_run(schedule, age_now_ms(table));
        job->state.failures = schedule->tries;
        return period;
}

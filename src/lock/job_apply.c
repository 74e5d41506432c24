/* job_apply.c - the steps that several entries about jobs have in common. job_apply.h explains the words. */
#include "lock/job_apply.h"

#include <stdio.h>
#include <string.h>

#include "format/note.h"

/* --- periods --- */

void lock_period_end_early(struct period_record *period)
{
        period->age_ms = 0;
        period->end_ms = 0;
}

void lock_period_charge(struct lock_table *table, struct period_record *period, const struct principal *user)
{
        const size_t job_count = period->job ? 1 : 0;

        lock_account_take(&table->accounts, period->account, LOCK_LIMIT_JOBS, job_count);
        lock_table_charge(table, &period->account, user, LOCK_LIMIT_PERIODS); /* this replaces period->account */
        lock_account_add(period->account, LOCK_LIMIT_JOBS, job_count);
}

/* The table forgets a record at the end of its period. That of a job may already be due to stay longer. */
static uint64_t choose_forget_ms(const struct period_record *period)
{
        if (period->job)
                return MAX(period->end_ms, period->forget_ms);
        return period->end_ms;
}

/* Records that this hold is the last to have used the period of its lock. Unless period_ms is KEEP_PERIOD, a new period
 * of that length begins now. Returns the record of the period, which is created if there is none. */
struct period_record *lock_period_use(struct lock_table *table, const struct lock_record *hold,
                                      const struct lock_name *name, uint64_t period_ms)
{
        struct period_record *period = lock_table_get_period(table, name);

        if (!period)
                period = lock_table_add_period(table, name, /* end_ms= */ 0);

        lock_period_charge(table, period, &hold->account->principal);
        /* The row in the database includes the user. Old versions can read that only in the row of a job. */
        period->names_user = table->level >= LEVEL_USERS || period->job;
        period->client = hold->owner->id;
        period->token = hold->token;
        if (period_ms != KEEP_PERIOD) {
                period->age_ms = age_now_ms(table);
                period->end_ms = period->age_ms + period_ms;
        }

        lock_table_move_period(table, period, choose_forget_ms(period));
        lock_table_mark_dirty(table, &period->record);
        return period;
}

void lock_period_continue_if_reset(const struct lock_table *table, struct period_record *period,
                                   const struct lock_job_state *state, uint64_t period_ms)
{
        if (age_now_ms(table) < MIN(state->reset_end_ms, state->reset_start_ms + period_ms)) {
                period->age_ms = state->reset_start_ms;
                period->end_ms = state->reset_start_ms + period_ms;
        }
}

/* --- runs --- */

static void prepend_run(struct lock_job *job, const struct lock_run *run)
{
        const size_t kept_count = (size_t)MIN(job->run_count, (uint64_t)LIMIT_JOB_RUNS - 1);

        (void)memmove(&job->runs[1], &job->runs[0], kept_count * sizeof(*run));
        job->runs[0] = *run;
        job->run_count = kept_count + 1;
}

void lock_job_add_run(const struct lock_table *table, struct lock_job *job, const struct lock_record *hold)
{
        const struct principal *user = &hold->account->principal;
        struct lock_run run = {
                .token = hold->token,
                .wall_ms = table->last_wall_ms,
                /* If root makes the extra run of another user's job, it must not become the owner (ADD-ONS.md L14). */
                .is_for_other_user = lock_job_repeats_for_other_user(table, job, user),
        };
        struct holder holder;

        /* The job keeps the description of the process, without its text about its progress. */
        job->state.holder = holder_view_without_state(lock_record_holder(hold));
        (void)holder_get(lock_record_holder(hold), &holder);

        /* Any other state is copied at the end of the run. But a run that is lost has no end (ADD-ONS.md L40). */
        if (table->level >= LEVEL_TASKS && strcmp(holder.state, NOTE_RUN_TASK) == 0)
                (void)strcpy(run.state, NOTE_RUN_TASK);

        (void)memcpy(run.host, holder.host, sizeof(holder.host));
        (void)strcpy(run.user, lock_job_user_of(user).text);
        prepend_run(job, &run);
}

/* --- schedules --- */

static bool becomes_owner(const struct lock_schedule *old, const char *new_text, const struct lock_fields *asked,
                          const char *user)
{
        const bool adds_job = asked->due.kind == LOCK_DUE_ADD || asked->due.kind == LOCK_DUE_DEPLOY;
        const bool changes_schedule = strcmp(new_text, old->text) != 0;
        const bool is_root = strcmp(user, PRINCIPAL_ROOT) == 0;

        return adds_job || changes_schedule || is_root;
}

void lock_job_adopt_schedule(const struct lock_table *table, struct lock_job_state *state,
                             const struct lock_fields *asked, const char *user)
{
        struct lock_schedule *schedule = &state->schedule;
        struct holder holder;

        /* A job that is late by its --every stays late, because a new schedule is no success. */
        if (!lock_job_is_scheduled(state) && lock_job_is_late(state, age_now_ms(table)))
                schedule->alarm_age_ms = lock_job_late_age_ms(state);

        /* A DUE carries the text of its schedule in the note of its holder. */
        (void)holder_get(asked->holder, &holder);
        if (becomes_owner(schedule, holder.note, asked, user))
                (void)snprintf(schedule->user, sizeof(schedule->user), "%s", user);
        (void)memcpy(schedule->text, holder.note, sizeof(schedule->text));
        lock_schedule_set_grace(schedule, asked->due.grace_ms, age_now_ms(table));
        state->expect_ms = 0; /* the schedule replaces --every */
}

void lock_job_store_due(struct lock_table *table, struct period_record *period, struct lock_job *job,
                        const struct lock_fields *asked)
{
        const bool begins_run = asked->token != 0; /* only a run needs a grant of the lock */

        /* state.kind has the flags of the last run. Until there is one, it has those of the declaration. */
        if (begins_run || job->run_count == 0)
                job->state.kind = asked->due.start.until_success ? RUN_UNTIL_SUCCESS : 0;
        job->state.changed_ms = age_now_ms(table);
        /* A success is expected since the last one. A new job has had none, so it counts from now. */
        if (job->state.expected_since_ms == 0)
                job->state.expected_since_ms = age_now_ms(table);
        lock_job_revive(job);
        period->names_user = true; /* the stored row of a job always includes its user */
        lock_job_write(table, period, job);
}

/* job_apply.c - applies the entries that change periods and jobs: runs begin and end, and schedules change (L3 to L15).
 *
 * A client that holds a job's lock begins a run with a BEGIN entry, or with a DUE entry if the run is for a due time.
 * The release ends the run. A DUE without the token of a hold begins no run. It "declares" the job, which sets its
 * schedule, or "amends" it, which pauses or resumes it, or changes its list of hosts.
 *
 * A run begins a "period", in which the job must not run again. A failed run may get a "retry". A person can also
 * "reset" the period, which allows one extra run, a "repeat". A job with a schedule or --every is "watched": if no run
 * succeeds in time, the job is "late", and the alarm tells people.
 *
 * The table stores each job as bytes, attached to the record of its period. So every change decodes the job with
 * lock_job_read, changes the copy, and stores it again with lock_job_write. job->runs[0] is the newest run.
 *
 * If a release says that the command never started, its run is "taken back". For that, job->undo saves the earlier
 * state whenever a run begins. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "lock/job_users.h"

/* As the length of a period: leave the start and the end of the current period as they are. */
#define KEEP_PERIOD 0

static uint64_t age_now_ms(const struct lock_table *table)
{
        return lock_table_age_ms(table, table->last_cluster_ms);
}

/* --- periods, and runs without a schedule --- */

static bool is_late(const struct lock_table *table, const struct lock_job_state *state)
{
        return lock_job_late_age_ms(state) != 0 && age_now_ms(table) >= lock_job_late_age_ms(state);
}

/* A late job can stop being late although it never succeeded, for example because it is paused or removed. Call this
 * function before such a change. It sets unwatched_ms, which keeps the alarm from reporting that the job has recovered
 * (L8). */
static void note_unwatched(const struct lock_table *table, struct lock_job_state *state)
{
        if (is_late(table, state))
                state->unwatched_ms = age_now_ms(table);
}

/* Moves the period, and its job if it has one, to the account of this user. */
static void charge_period(struct lock_table *table, struct period_record *period, const struct principal *user)
{
        lock_account_take(&table->accounts, period->account, LOCK_LIMIT_JOBS, period->job != NULL);
        lock_table_charge(table, &period->account, user, LOCK_LIMIT_PERIODS);
        lock_account_add(period->account, LOCK_LIMIT_JOBS, period->job != NULL);
}

/* Stores the client, token and user of the hold in the period of its lock, and begins a new period of period_ms.
 * Returns the record of the period, which is created if there is none. */
struct period_record *lock_period_use(struct lock_table *table, const struct lock_record *hold,
                                      const struct lock_name *name, uint64_t period_ms)
{
        struct period_record *period = lock_table_get_period(table, name);
        uint64_t age_ms = age_now_ms(table);

        if (!period)
                period = lock_table_add_period(table, name, 0);
        charge_period(table, period, &hold->account->principal);
        /* names_user says that the period's row in the database includes the user. */
        period->names_user = table->level >= LEVEL_USERS || period->job;
        period->client = hold->owner->id;
        period->token = hold->token;
        if (period_ms != KEEP_PERIOD) {
                period->age_ms = age_ms;
                period->end_ms = age_ms + period_ms;
        }
        /* Set the time at which the table forgets this record. Without a job, that is the end of the period. The record
         * of a job may be due to stay longer, and this call must not shorten its stay. */
        lock_table_move_period(table, period, MAX(period->end_ms, period->job ? period->forget_ms : 0));
        lock_table_mark_dirty(table, &period->record);
        return period;
}

/* Saves the state of the job and of its period, so that the run that is about to begin can be taken back. If "period"
 * is NULL, there is nothing to save. */
static void prepare_undo(const struct period_record *period, struct lock_job *job)
{
        job->can_undo = period != NULL;
        if (!period)
                return;
        job->undo.state = job->state;
        job->undo.client = period->client;
        job->undo.token = period->token;
        job->undo.age_ms = period->age_ms;
        job->undo.end_ms = period->end_ms;
}

/* Adds a run for the hold as job->runs[0]. If the list is full, the oldest run is dropped. */
static void add_run(const struct lock_table *table, struct lock_job *job, const struct lock_record *hold,
                    bool is_for_other_user)
{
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
 * period_ms is the length of the period that the repeat asks for, or KEEP_PERIOD. */
static void resume_period(const struct lock_table *table, struct period_record *period, struct lock_job_state *state,
                          uint64_t period_ms)
{
        if (age_now_ms(table) < MIN(state->reset_end_ms, state->reset_age_ms + period_ms)) {
                period->age_ms = state->reset_age_ms;
                period->end_ms = state->reset_age_ms + period_ms;
        }
        state->reset_age_ms = state->reset_end_ms = 0;
        state->may_repeat = false;
}

/* Called when the job's owner or root begins a run without a schedule. The latest command line of such a user decides
 * what is expected of the job. So the job loses its schedule. If the command line has no --every either, the job is no
 * longer watched. */
static void drop_expectation(const struct lock_table *table, struct lock_job_state *state, bool has_every)
{
        if (lock_job_is_scheduled(state) || !has_every)
                note_unwatched(table, state);
        if (!has_every)
                state->expect_ms = 0;
        state->schedule = (struct lock_schedule){ .tries = 0 };
        state->is_removed = false;
}

/* Lateness is normally measured from the last success. For a new job, or one that is watched only from now on, it is
 * measured from the start of this run. */
static void set_expectation(struct lock_job *job, const struct lock_fields *begin, bool was_watched)
{
        if (job->run_count == 1 || (!was_watched && (begin->run & RUN_EVERY)))
                job->state.expected_since_ms = job->state.changed_ms;
        if (begin->run & RUN_EVERY)
                job->state.expect_ms = begin->period_ms;
}

void lock_job_begin(struct lock_table *table, const struct lock_fields *begin)
{
        const struct lock_record *hold = lock_table_get_hold(table, &begin->name, begin->token);
        struct period_record *period = lock_table_get_period(table, &begin->name);
        uint64_t period_ms = run_period_ms(begin->run, begin->period_ms);
        char user[LIMIT_PRINCIPAL_BYTES + 1];
        struct lock_job job;

        assert(hold);
        /* A retry belongs to the period of the first run, and does not begin a new one (L5). */
        bool is_retry = lock_job_read(period, &job) &&
                        lock_job_is_repeated(table, period, &job, hold, begin, table->last_cluster_ms);
        prepare_undo(period, &job);
        /* A reset may have cleared expect_ms, but it has then set may_repeat. Such a job still counts as watched here.
         * So its lateness is measured from the last success, and not from this run (L10). */
        bool was_watched = job.state.expect_ms != 0 || job.state.may_repeat;
        (void)lock_job_user_of(&hold->account->principal, user);
        bool is_for_other_user = lock_job_repeats_for_other_user(table, &job, user);
        if (table->level >= LEVEL_DUE && lock_job_may_change(table, period, &job, user))
                drop_expectation(table, &job.state, begin->run & RUN_EVERY);
        period = lock_period_use(table, hold, &begin->name, is_retry ? KEEP_PERIOD : period_ms);
        /* The client wants no record, or the cluster or the user has reached the limit of jobs. The period applies all
         * the same. */
        if (begin->run & RUN_UNRECORDED)
                return;
        period->names_user = true;
        /* If this run is a repeat, continue the period that was reset. There are two exceptions:
         * - The job has a schedule. Its repeat must be a run for a due time, so begin_due handles it.
         * - This run or the last one has --once-for. The old period may then belong to another key. */
        bool is_once_for = (begin->run | job.state.kind) & RUN_ONCE_FOR;
        if (!lock_job_is_scheduled(&job.state))
                resume_period(table, period, &job.state, is_once_for ? KEEP_PERIOD : period_ms);
        add_run(table, &job, hold, is_for_other_user);
        job.state.kind = begin->run & (RUN_UNTIL_SUCCESS | RUN_ONCE_FOR);
        /* A run counts as a failure until it has succeeded. */
        job.state.failures = is_retry ? job.state.failures + 1 : 1;
        job.state.changed_ms = age_now_ms(table);
        set_expectation(&job, begin, was_watched);
        lock_job_write(table, period, &job);
}

/* --- jobs with a schedule --- */

/* Gives the job the schedule and the grace of this request. If the job had --every before and is already late, the
 * alarm keeps reporting it.
 *
 * "user" becomes the owner of the job in three cases: the request is "dlockctl job add", it changes the schedule, or
 * "user" is root. */
static void adopt_schedule(const struct lock_table *table, struct lock_job_state *state,
                           const struct lock_fields *asked, const char *user)
{
        struct lock_schedule *schedule = &state->schedule;
        struct holder holder;

        if (!lock_job_is_scheduled(state) && is_late(table, state))
                schedule->alarm_age_ms = lock_job_late_age_ms(state);
        (void)holder_get(asked->holder, &holder);
        bool is_new_schedule = strcmp(holder.note, schedule->text) != 0;
        if (asked->due.kind == LOCK_DUE_ADD || is_new_schedule || strcmp(user, PRINCIPAL_ROOT) == 0)
                (void)snprintf(schedule->user, sizeof(schedule->user), "%s", user);
        (void)memcpy(schedule->text, holder.note, sizeof(schedule->text));
        lock_schedule_set_grace(schedule, asked->due.grace_ms, age_now_ms(table));
        state->expect_ms = 0;
}

/* The first run for a due time also begins a period, and this function returns its length. Other hosts may still start
 * the same job with --every. They ignore the schedule, so only the period keeps them from running the job again. The
 * period ends two thirds of the way to the next due time, so those hosts skip this due time but not the next one. */
static uint64_t first_run_period_ms(const struct due_start *start)
{
        uint64_t end_ms = start->next_wall_ms - (start->next_wall_ms - start->due_wall_ms) / 3;

        /* A run that begins after end_ms gets a period of 1 ms. 0 would mean KEEP_PERIOD. */
        return end_ms > start->now_wall_ms ? MIN(end_ms - start->now_wall_ms, LIMIT_PERIOD_MS) : 1;
}

/* Applies a DUE that begins a run. change->verdict is the leader's result of lock_job_judge, and says whether this is
 * the first run for its due time. Changes *job without storing it, and returns the job's period. */
static struct period_record *begin_due(struct lock_table *table, const struct lock_change *change,
                                       struct period_record *period, struct lock_job *job)
{
        const struct lock_record *hold = lock_table_get_hold(table, &change->name, change->token);
        struct lock_schedule *schedule = &job->state.schedule;
        /* The table may have forgotten the job since the leader decided. Then this run is a first run too. */
        bool is_new_job = !lock_job_is_scheduled(&job->state);
        bool is_first = change->verdict == DUE_FIRST || is_new_job;
        char user[LIMIT_PRINCIPAL_BYTES + 1];

        assert(hold);
        (void)lock_job_user_of(&hold->account->principal, user);
        bool may_set_schedule = is_new_job || lock_job_may_change(table, period, job, user);
        bool is_for_other_user = lock_job_repeats_for_other_user(table, job, user);

        prepare_undo(period, job);
        period = lock_period_use(table, hold, &change->name,
                                 is_first ? first_run_period_ms(&change->due.start) : KEEP_PERIOD);
        /* The lock had no period before this run, so prepare_undo has saved nothing. Allow the run to be taken back
         * anyway. undo_run then drops the job's record, and leaves only a period that has ended. */
        if (!job->can_undo) {
                job->can_undo = true;
                job->undo.client = period->client;
                job->undo.token = period->token;
        }
        /* A repeat continues the period that was reset, with its old length. If there was no reset, as for most
         * retries, both times are 0, which gives KEEP_PERIOD. */
        uint64_t old_period_ms = job->state.reset_end_ms - job->state.reset_age_ms;
        resume_period(table, period, &job->state, is_first ? KEEP_PERIOD : old_period_ms);
        add_run(table, job, hold, is_for_other_user);
        /* Only the first run for a due time advances the schedule. A repeat or a retry does not (L7). */
        if (is_first) {
                job->runs[0].missed = change->due.missed;
                job->runs[0].missed_wall_ms = change->due.missed > 0 ? schedule->next_wall_ms : 0;
                if (may_set_schedule && !is_for_other_user)
                        adopt_schedule(table, &job->state, &change->fields, user);
                lock_schedule_move(schedule, &change->due.start, age_now_ms(table));
        }
        job->runs[0].due_wall_ms = schedule->done_wall_ms;
        /* A repeat starts the count of tries anew, so it gets retries of its own. */
        if (change->verdict == DUE_REPEAT)
                schedule->tries = 0;
        lock_schedule_begin_run(schedule, age_now_ms(table));
        job->state.failures = schedule->tries;
        return period;
}

/* Clears the record of a removed job that is declared again. The job may have been removed on one host only, so the
 * list of the other hosts stays. If there are such hosts, a paused job also stays paused. */
static void clear_removed_job(struct lock_job *job)
{
        struct lock_job fresh = { .state.unwatched_ms = job->state.unwatched_ms, .hosts = job->hosts };

        if (job->hosts.count > 0) {
                fresh.pause_id = job->pause_id;
                fresh.paused_wall_ms = job->paused_wall_ms;
        }
        *job = fresh;
}

/* Applies a DUE that declares a job without running it. Changes *job without storing it. Returns the job's period, or
 * NULL if nothing changes, as when the user may not change the job. There are two kinds of such a DUE:
 * - LOCK_DUE_ADD comes from "dlockctl job add", and replaces any earlier schedule.
 * - LOCK_DUE_REVIVE is sent, for example, when a host skips a due time. It has an effect only if the job was removed,
 *   or has no schedule yet. */
static struct period_record *declare_job(struct lock_table *table, const struct lock_change *change,
                                         struct period_record *period, struct lock_job *job)
{
        bool is_add = change->due.kind == LOCK_DUE_ADD, was_removed = job->state.is_removed;
        char user[LIMIT_PRINCIPAL_BYTES + 1];

        if (!lock_job_may_change(table, period, job, lock_job_user_of(&change->principal, user)))
                return NULL;
        if (!is_add && !was_removed && lock_job_is_scheduled(&job->state))
                return NULL; /* there is nothing to revive */
        /* A removed job keeps its runs only if a REVIVE brings it back with the same schedule. */
        if (was_removed && (is_add || !lock_job_has_schedule_of(job, &change->fields)))
                clear_removed_job(job);
        /* Root can add a job for another user, who then owns it. */
        if (is_add && strcmp(user, PRINCIPAL_ROOT) == 0)
                (void)strcpy(user, principal_of_uid(change->due.uid).text);
        bool has_same_schedule = lock_job_has_schedule_of(job, &change->fields);
        if (is_add || !has_same_schedule)
                adopt_schedule(table, &job->state, &change->fields, user);
        if (!has_same_schedule) {
                lock_schedule_move(&job->state.schedule, &change->due.start, age_now_ms(table));
                job->state.may_repeat = job->can_undo = false;
        }
        if (!has_same_schedule || was_removed)
                lock_schedule_watch(&job->state.schedule, age_now_ms(table));
        if (!period) {
                /* A request for a reset names the period by its token. So the period needs one, even before the first
                 * run. */
                period = lock_table_add_period(table, &change->name, 0);
                period->client = change->client;
                period->token = table->last_index;
        }
        if (!period->job)
                charge_period(table, period, &change->principal);
        return period;
}

void lock_job_apply_due(struct lock_table *table, const struct lock_change *change)
{
        struct period_record *period = lock_table_get_period(table, &change->name);
        bool begins_run = change->token != 0;
        struct lock_job job;

        /* If a removed job comes back, the alarm must not report the lateness or failure from before its removal. */
        if (lock_job_read(period, &job) && job.state.is_removed) {
                job.state.schedule.alarm_age_ms = 0;
                job.state.schedule.has_failed = false;
        }
        period = begins_run ? begin_due(table, change, period, &job) : declare_job(table, change, period, &job);
        if (!period)
                return;
        period->names_user = true;
        /* state.kind describes the last run. So a DUE that begins no run sets it only while the job has no runs. */
        if (begins_run || job.run_count == 0)
                job.state.kind = change->due.start.until_success ? RUN_UNTIL_SUCCESS : 0;
        job.state.changed_ms = age_now_ms(table);
        if (job.state.expected_since_ms == 0)
                job.state.expected_since_ms = job.state.changed_ms;
        job.state.is_removed = false;
        lock_job_write(table, period, &job);
}

/* Pauses the job (L13). Returns false if it is paused already. A run in progress can no longer be taken back, because
 * that would restore the state from before the pause. */
static bool pause_job(const struct lock_table *table, struct lock_job *job)
{
        if (job->pause_id != 0)
                return false;
        note_unwatched(table, &job->state);
        job->pause_id = table->last_index;
        job->paused_wall_ms = table->last_wall_ms;
        job->can_undo = false;
        return true;
}

/* Resumes a paused job. The request must have the id of the current pause, or else the function returns false.
 *
 * The request carries the due times from which the schedule continues. A request that was delayed since before the last
 * run could set the schedule back to a due time before that run. The id rules that out. A client can know the id only
 * after the pause has begun, and no run begins during a pause. So a request with the right id is newer than the last
 * run. */
static bool resume_job(const struct lock_table *table, struct lock_job *job, const struct lock_due *due)
{
        if (job->pause_id == 0 || job->pause_id != due->id)
                return false;
        job->pause_id = job->paused_wall_ms = 0;
        job->state.may_repeat = false;
        job->state.changed_ms = age_now_ms(table);
        lock_schedule_resume(&job->state.schedule, &due->start, age_now_ms(table));
        return true;
}

/* Decodes the job into *job, and applies a pause, a resume or a change of the hosts to that copy. Returns false if the
 * request changes nothing. */
bool lock_job_amend_copy(const struct lock_table *table, const struct lock_fields *asked, struct lock_job *job)
{
        if (!lock_job_read(lock_table_get_period(table, &asked->name), job) || !lock_job_is_scheduled(&job->state))
                return false;
        if (lock_due_sets_host(asked->due.kind))
                return lock_job_hosts_set(&job->hosts, asked, table->last_index, age_now_ms(table));
        if (asked->due.kind == LOCK_DUE_FORGET_HOST)
                return lock_job_hosts_forget(&job->hosts, asked->due.id);
        if (asked->due.kind == LOCK_DUE_PAUSE)
                return pause_job(table, job);
        return resume_job(table, job, &asked->due);
}

void lock_job_amend(struct lock_table *table, const struct lock_fields *asked)
{
        struct lock_job job;

        if (lock_job_amend_copy(table, asked, &job))
                lock_job_write(table, lock_table_get_period(table, &asked->name), &job);
}

/* Removes a job. "remover" describes the client that asked, whose host is taken off the job's list. A job with a
 * schedule keeps its record, and is only marked as removed. */
void lock_job_remove(struct lock_table *table, const struct lock_name *name, struct holder_view remover)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        /* The table may have forgotten the job since the leader decided. */
        if (!lock_job_read(period, &job))
                return;
        note_unwatched(table, &job.state);
        if (!lock_job_is_scheduled(&job.state)) {
                if (job.state.unwatched_ms == 0) {
                        lock_period_forget(table, period);
                        return;
                }
                /* The job is late now, or it was late earlier and has not succeeded since. Keep an empty record, so
                 * that the alarm does not take the removal for a recovery. */
                job = (struct lock_job){ .state.unwatched_ms = job.state.unwatched_ms };
                period->age_ms = period->end_ms = 0;
        }
        job.can_undo = false;
        (void)lock_job_hosts_forget(&job.hosts, lock_job_hosts_find(&job.hosts, remover));
        job.state.is_removed = true;
        job.state.changed_ms = age_now_ms(table);
        lock_job_write(table, period, &job);
}

/* --- how runs end --- */

/* Updates the schedule and the alarm time after a run for a due time has ended. */
static void end_due(const struct lock_table *table, struct lock_job_state *state, bool has_succeeded)
{
        if (!lock_job_is_scheduled(state))
                return;
        if (has_succeeded)
                lock_schedule_succeed(&state->schedule, age_now_ms(table));
        else
                lock_schedule_fail(&state->schedule, state->kind & RUN_UNTIL_SUCCESS, age_now_ms(table));
}

/* Called when the hold ends. If a run for a due time began in that hold and has reported no end, the run is
 * "lost", and counts as a failure. */
void lock_job_lose(struct lock_table *table, const struct lock_record *hold)
{
        struct period_record *period;
        struct lock_name name;
        struct lock_job job;

        /* This is only a shortcut. The function runs at the end of every hold, and many clusters have no jobs. */
        if (table->job_count == 0)
                return;
        (void)lock_name_set(&name, hold->name, hold->name_size);
        period = lock_table_get_period(table, &name);
        if (!period || period->token != hold->token || !lock_job_read(period, &job))
                return;
        if (job.runs[0].token != hold->token || job.runs[0].due_wall_ms == 0 || job.runs[0].end != 0)
                return;
        end_due(table, &job.state, false);
        job.can_undo = false;
        lock_job_write(table, period, &job);
}

/* Takes back job->runs[number], because its release says that the command never started. Such a run must not keep the
 * job from running again in the same period (L3).
 *
 * If it is the last run and its earlier state was saved, that state is restored. Otherwise, if the period belongs to
 * this run, the period is just ended. */
static void undo_run(struct lock_table *table, struct period_record *period, struct lock_job *job, size_t number)
{
        if (number == 0 && period->token == job->runs[0].token && job->can_undo) {
                job->state = job->undo.state;
                period->client = job->undo.client;
                period->token = job->undo.token;
                period->age_ms = job->undo.age_ms;
                period->end_ms = job->undo.end_ms;
        } else if (period->token == job->runs[number].token) {
                period->age_ms = period->end_ms = 0;
        }
        /* job->undo belongs to runs[0]. So it stays usable only if an older run is deleted here. */
        job->can_undo = job->can_undo && number > 0;
        job->run_count--;
        (void)memmove(job->runs + number, job->runs + number + 1,
                      (size_t)(job->run_count - number) * sizeof(job->runs[0]));
        /* Keep the job's record unless this run was all that it held. */
        if (job->run_count > 0 || lock_job_is_scheduled(&job->state) || job->state.is_removed) {
                lock_job_write(table, period, job);
                return;
        }
        lock_job_drop(table, period);
        lock_table_move_period(table, period, period->end_ms);
        lock_table_mark_dirty(table, &period->record);
}

/* Records the end of job->runs[number]. The parameter "end" is RUN_STOPPED, or RUN_EXITED plus the exit status. */
static void end_run(struct lock_table *table, struct lock_job *job, size_t number, const struct lock_record *hold,
                    uint16_t end)
{
        bool has_succeeded = end == RUN_EXITED;

        job->runs[number].end = end;
        job->runs[number].took_ms = age_now_ms(table) - hold->age_ms;
        job->state.changed_ms = age_now_ms(table);
        /* job->undo belongs to runs[0], which can no longer be taken back once it has ended. */
        job->can_undo = job->can_undo && number > 0;
        if (job->runs[number].due_wall_ms != 0)
                end_due(table, &job->state, has_succeeded);
        if (!has_succeeded)
                return;
        if (!job->state.is_removed)
                job->state.unwatched_ms = 0;
        /* If a newer run has begun in the meantime, it still counts as a failure. So only the success of the newest run
         * clears the count. */
        job->state.failures = number == 0 ? 0 : job->state.failures;
        job->state.expected_since_ms = age_now_ms(table);
        job->succeeded_wall_ms = table->last_wall_ms;
}

/* A holder can attach a text about its progress to its hold, the "state". Copies the last such text into the record of
 * its run, if the text fits (L15). */
static void record_holder_state(const struct lock_table *table, struct lock_run *run, const struct lock_record *hold)
{
        struct holder holder;

        if (table->level >= LEVEL_RUN_STATE && holder_get(lock_record_holder(hold), &holder) &&
            strlen(holder.state) < sizeof(run->state))
                (void)strcpy(run->state, holder.state);
}

/* Called when the release of the hold says how the command has ended, or when the hold is broken at once. The
 * parameter "run" is that end: RUN_UNUSED if the command never started, and RUN_STOPPED for a break. */
void lock_job_end(struct lock_table *table, const struct lock_record *hold, const struct lock_name *name, uint16_t run)
{
        /* "run" may also have flags with details, such as RUN_SIGNALED. Older nodes take an end with such flags for a
         * lost run. Below LEVEL_RUN_DETAILS the flags therefore stay in "end", so that all nodes record the same. */
        uint16_t end = table->level >= LEVEL_RUN_DETAILS ? run_without_details(run) : run;
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;
        size_t number = 0;

        (void)lock_job_read(period, &job);
        while (number < job.run_count && job.runs[number].token != hold->token)
                number++;
        /* No run is recorded for this hold, but the hold may have begun a period. If the command never started, end
         * that period. */
        if (number == job.run_count) {
                if (end == RUN_UNUSED)
                        lock_period_reset(table, name, hold->token, NULL);
        } else if (end == RUN_UNUSED) {
                /* The command never started, so normally the run is taken back. But a run for a due time can be taken
                 * back only while its earlier state is saved. If that run were simply deleted, nothing would show that
                 * its due time went unused. So it stays in the record without an end, and counts as lost. */
                if (job.runs[number].due_wall_ms == 0 || job.can_undo)
                        undo_run(table, period, &job, number);
        } else if (run_is_end(end)) {
                end_run(table, &job, number, hold, end);
                job.runs[number].was_signaled = run & RUN_SIGNALED;
                job.runs[number].has_killed_processes = run & RUN_KILLED_PROCESSES;
                record_holder_state(table, &job.runs[number], hold);
                lock_job_write(table, period, &job);
        }
}

/* Lets the job run once more after a reset, and remembers the period for resume_period. */
static void allow_repeat(const struct period_record *period, struct lock_job_state *state)
{
        state->may_repeat = true;
        if (period->end_ms == 0)
                return;
        state->reset_age_ms = period->age_ms;
        state->reset_end_ms = period->end_ms;
}

/* Ends the period early, if it still belongs to the hold with this token. "by" is the user who asked for the reset, or
 * NULL if no user did. Only a reset by a user allows a repeat. */
void lock_period_reset(struct lock_table *table, const struct lock_name *name, uint64_t token,
                       const struct principal *by)
{
        struct period_record *period = lock_table_get_period(table, name);
        struct lock_job job;

        if (!period || period->token != token)
                return;
        if (!lock_job_read(period, &job)) {
                lock_period_forget(table, period);
                return;
        }
        if (by && table->level >= LEVEL_DUE)
                allow_repeat(period, &job.state);
        period->age_ms = period->end_ms = 0;
        job.state.failures = 0;
        if (!lock_job_is_scheduled(&job.state) && lock_job_may_end_watch(period, &job, by)) {
                note_unwatched(table, &job.state);
                job.state.expect_ms = 0;
        }
        job.can_undo = false;
        lock_job_write(table, period, &job);
}

/* Called for each period of a user whom an operator evicts. Normally the period and its job are deleted. job_users.h
 * explains the two exceptions, in which the job stays unchanged, or is reset and charged to root. */
void lock_period_evict(struct lock_table *table, struct period_record *period)
{
        static const struct principal root = { sizeof(PRINCIPAL_ROOT) - 1, PRINCIPAL_ROOT };
        const struct lock_name name = lock_period_name(period);

        if (lock_job_belongs_to_other_hosts(period))
                return;
        if (!lock_job_outlasts_eviction(period)) {
                lock_period_forget(table, period);
                return;
        }
        charge_period(table, period, &root);
        lock_period_reset(table, &name, period->token, NULL);
}

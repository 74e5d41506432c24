/* due_watch.c - no due time has two successes, each has a run or counts as missed, and trouble has its alarm. */
#include <inttypes.h>
#include <stdlib.h>

#include "due.h"
#include "history.h"
#include "lock/job_table.h"

static unsigned true_time(const struct sim *sim, uint64_t wall_ms)
{
        uint64_t interval_ms = sim->due->interval_ms;

        return (unsigned)(wall_true_ms(wall_ms - wall_ms % interval_ms + interval_ms) / interval_ms) + 1;
}

/* How far the age of this entry is behind the true time at which the host has looked at its clock. */
static int64_t lag_of(const struct sim *sim, const struct raft_entry *entry, const struct due_start *start)
{
        return (int64_t)wall_true_ms(start->now_wall_ms) - (int64_t)sim->history->ages[entry->index];
}

static void move_model(struct sim *sim, const struct raft_entry *entry, const struct due_start *start)
{
        sim->due->model = (struct due_model){ .time = true_time(sim, start->due_wall_ms),
                                              .index = entry->index,
                                              .lag_ms = lag_of(sim, entry, start),
                                              .clock_ms = start->now_wall_ms - wall_true_ms(start->now_wall_ms) };
}

/* With the same clock, the number is exact. With another one, it is as good as the age of the cluster. */
static void check_missed(struct sim *sim, const struct raft_entry *entry, const struct due_start *start,
                         const struct lock_run *run)
{
        const struct due_model *model = &sim->due->model;
        int64_t missed = (int64_t)true_time(sim, start->due_wall_ms) - model->time - 1, error = 0;

        if (start->now_wall_ms - wall_true_ms(start->now_wall_ms) != model->clock_ms)
                error = (llabs(lag_of(sim, entry, start) - model->lag_ms)) / (int64_t)sim->due->interval_ms + 1;
        if (llabs((int64_t)run->missed - missed) > error)
                sim_fail(sim, "L53: the run at %" PRIu64 " shows %" PRIu64 " missed due times, and not %" PRId64,
                         entry->index, run->missed, missed);
}

static void commit_first(struct sim *sim, const struct raft_entry *entry, const struct due_start *start,
                         const struct lock_run *run)
{
        const struct due_model *model = &sim->due->model;

        /* The wrong clock of an only voter becomes the age of the cluster (wall.c). */
        if (sim->wall.excused_ms == 0 && model->time != 0) {
                if (true_time(sim, start->due_wall_ms) <= model->time)
                        sim_fail(sim, "L7: the run at %" PRIu64 " is for a due time that is done", entry->index);
                /* The host counts after its grant. It cannot know of a pause that ends later. */
                if (model->index < run->token)
                        check_missed(sim, entry, start, run);
        }
        move_model(sim, entry, start);
}

static void commit_run(struct sim *sim, const struct raft_entry *entry, const struct lock_change *change,
                       const struct lock_job *job)
{
        struct due_world *due = sim->due;
        struct due_model *model = &due->model;

        if (due->is_open || job->runs->token != change->token)
                sim_fail(sim, "L7: the run at %" PRIu64 " overlaps with another one, or has no record", entry->index);
        if (due->pause_id != 0)
                sim_fail(sim, "L13: the run at %" PRIu64 " begins in a pause", entry->index);
        if (due->is_deleted)
                sim_fail(sim, "L57: the run at %" PRIu64 " is of a deleted job", entry->index);
        due->before = *model;
        due->token = change->token;
        due->is_open = true;
        if (change->verdict == DUE_FIRST)
                commit_first(sim, entry, &change->due.start, job->runs);
        else if (job->state.schedule.next_wall_ms != due->next_ms)
                sim_fail(sim, "L7: the repeat or retry at %" PRIu64 " moves the next due time", entry->index);
        else if (model->may_repeat)
                model->runs = 0;
        else if (model->has_succeeded || model->runs == 0 || model->runs >= 3 || !due->until_success)
                sim_fail(sim, "L7: run %u for its due time begins at %" PRIu64 ", %s a success", model->runs + 1,
                         entry->index, model->has_succeeded ? "after" : "without");
        model->runs++;
        model->has_succeeded = model->may_repeat = false;
}

/* The hold of the last run is gone. True: the run has succeeded. */
static bool commit_end(struct sim *sim, const struct raft_entry *entry, const struct lock_change *change,
                       const struct lock_job *job)
{
        struct due_world *due = sim->due;
        uint64_t latest_ms = sim->history->ages[entry->index] + due->grace_ms;
        bool is_release = change->kind == LOCK_CHANGE_RELEASE;

        due->is_open = false;
        if (is_release && change->run == RUN_UNUSED && job->runs->token != due->token) {
                due->model = due->before;
                return true;
        }
        if (is_release && run_without_details(change->run) == RUN_EXITED) {
                due->model.has_succeeded = true;
                due->succeeded_at = sim->now;
                return true;
        }
        if (lock_job_late_age_ms(&job->state) > latest_ms)
                sim_fail(sim, "L8: the run that ends at %" PRIu64 " without a success has no alarm", entry->index);
        return false;
}

static void commit_resume(struct sim *sim, const struct raft_entry *entry, const struct lock_due *resume,
                          const struct lock_job *job)
{
        struct due_world *due = sim->due;
        uint64_t age_ms = sim->history->ages[entry->index];

        if (due->pause_id == 0 || resume->id != due->pause_id)
                sim_fail(sim, "L13: entry %" PRIu64 " ends another pause than its own", entry->index);
        if (job->state.schedule.alarm_age_ms <= age_ms)
                sim_fail(sim, "L13: the job is late when entry %" PRIu64 " resumes it", entry->index);
        /* The due times of the pause count as done. So a catch-up fails like a second run. */
        if (age_ms >= due->next_age_ms)
                move_model(sim, entry, &resume->start);
        else if (job->state.schedule.next_age_ms != due->next_age_ms)
                sim_fail(sim, "L13: entry %" PRIu64 " moves a due time that has not passed", entry->index);
        due->model.may_repeat = false;
        due->model.runs = 0;
        due->pause_id = 0;
}

static size_t count_hosts(const struct due_world *due)
{
        size_t count = 0;

        for (size_t i = 0; i < SIM_CLIENTS; i++)
                count += due->host_ids[i] != 0;
        return count;
}

static void record_host(struct sim *sim, uint64_t index, size_t number, int16_t zone)
{
        struct due_world *due = sim->due;
        size_t oldest = number;

        if (due->host_ids[number] != 0 && due->host_zones[number] == zone)
                sim_fail(sim, "L12: entry %" PRIu64 " records a host that has not changed", index);
        due->host_ids[number] = index;
        due->host_zones[number] = zone;
        for (size_t i = 0; i < SIM_CLIENTS; i++)
                if (due->host_ids[i] != 0 && due->host_ids[i] < due->host_ids[oldest])
                        oldest = i;
        if (count_hosts(due) > LIMIT_JOB_HOSTS)
                due->host_ids[oldest] = 0;
}

static void commit_hosts_and_pause(struct sim *sim, uint64_t index, const struct lock_change *change,
                                   const struct lock_job *job)
{
        struct due_world *due = sim->due;
        size_t number = (size_t)(change->client.text[1] - '0');
        bool is_equal;

        if (change->due.kind == LOCK_DUE_PAUSE)
                due->pause_id = index;
        if (change->due.kind == LOCK_DUE_SET_HOST)
                record_host(sim, index, number, change->due.zone.july_min);
        if (change->kind == LOCK_CHANGE_REMOVE_JOB)
                due->host_ids[number] = 0;
        /* The job has no schedule if its first run was taken back. */
        for (size_t i = 0; i < SIM_CLIENTS; i++)
                if (!*job->state.schedule.text ||
                    (change->due.kind == LOCK_DUE_FORGET_HOST && due->host_ids[i] == change->due.id))
                        due->host_ids[i] = 0;
        is_equal = job->hosts.count == count_hosts(due) && job->pause_id == due->pause_id;
        for (const struct lock_job_host *host = job->hosts.all; host < job->hosts.all + job->hosts.count; host++)
                is_equal = is_equal && host->id == due->host_ids[host->name[1] - '0'];
        if (!is_equal)
                sim_fail(sim, "L12, L13, L55: the job has other hosts or another pause after entry %" PRIu64, index);
}

/* Only the holder of the table's lock changes the table. A job that comes back keeps its pause and its open run. */
static void commit_deploy(struct sim *sim, const struct raft_entry *entry, const struct lock_due *change)
{
        struct due_world *due = sim->due;
        struct lock_view hold;

        if (!lock_table_find_hold(sim->truth, &due_table_lock, change->table_token, &hold))
                return;
        if (change->kind == LOCK_DUE_DEPLOY && (due->is_deleted || !due->is_in_table))
                move_model(sim, entry, &change->start);
        due->is_in_table = true;
        due->is_deleted = change->kind == LOCK_DUE_DELETE;
}

static void check_table(struct sim *sim, uint64_t index, const struct lock_change *change, const struct lock_job *job)
{
        struct due_world *due = sim->due;

        if (change->kind == LOCK_CHANGE_REMOVE_JOB)
                due->is_deleted = due->is_in_table;
        if (lock_job_is_in_table(job) != due->is_in_table || lock_job_is_deleted(job) != due->is_deleted)
                sim_fail(sim, "L24, L26: entry %" PRIu64 " leaves the table otherwise than its last deploy", index);
}

void due_commit(struct sim *sim, const struct raft_entry *entry)
{
        struct due_world *due = sim->due;
        struct lock_job_view view = { .job.run_count = 0 };
        struct lock_change change;
        struct lock_view hold;
        bool was_late = due->alarm_ms != 0 && due->alarm_ms <= sim->history->ages[entry->index], may_be_well = false;

        if (!lock_change_exists(entry->kind) || !lock_change_get(entry->kind, entry->body, entry->size, &change))
                return;
        (void)lock_table_find_job(sim->truth, &due_name, 0, &view);
        if ((change.kind == LOCK_CHANGE_REMOVE_JOB || lock_due_amends(change.due.kind)) &&
            !principal_is_root(change.principal.text))
                sim_fail(sim, "L9: another user changes the job at %" PRIu64, entry->index);
        if (change.kind == LOCK_CHANGE_DUE && change.token != 0) {
                commit_run(sim, entry, &change, &view.job);
        } else if (lock_due_changes_table(change.due.kind)) {
                commit_deploy(sim, entry, &change.due);
                may_be_well = due->is_deleted;
        } else if (change.due.kind == LOCK_DUE_RESUME) {
                commit_resume(sim, entry, &change.due, &view.job);
                may_be_well = true;
        } else if (change.kind == LOCK_CHANGE_DUE && due->alarm_ms == 0 &&
                   (change.due.kind == LOCK_DUE_ADD || due->next_ms == 0)) {
                /* It begins afresh, and forgets a run that is going on. */
                move_model(sim, entry, &change.due.start);
                due->is_open = false;
                if (count_hosts(due) == 0)
                        due->pause_id = 0;
        } else if (due->is_open && !lock_table_find_hold(sim->truth, &due_name, due->token, &hold)) {
                may_be_well = commit_end(sim, entry, &change, &view.job);
        } else if (view.job.state.schedule.next_wall_ms != due->next_ms) {
                sim_fail(sim, "L7: entry %" PRIu64 " moves the next due time", entry->index);
        }
        if (change.kind == LOCK_CHANGE_RESET_PERIOD && view.period.token == change.token)
                due->model.may_repeat = true;
        if (was_late && !may_be_well && change.kind != LOCK_CHANGE_REMOVE_JOB &&
            lock_job_late_age_ms(&view.job.state) != due->alarm_ms)
                sim_fail(sim, "L8: entry %" PRIu64 " moves the alarm of a job that is in trouble", entry->index);
        due->alarm_ms = lock_job_late_age_ms(&view.job.state);
        due->next_ms = view.job.state.schedule.next_wall_ms;
        due->next_age_ms = view.job.state.schedule.next_age_ms;
        commit_hosts_and_pause(sim, entry->index, &change, &view.job);
        check_table(sim, entry->index, &change, &view.job);
}

const char *due_what_is_wrong(const struct sim *sim)
{
        if (sim->due->succeeded_at <= sim->faults_until)
                return "the job does not run";
        return sim->due->alarm_ms > sim->history->ages[sim->committed_last] ? NULL : "the job is late";
}

/* deploy.c - changes the jobs of a named table in the cluster, in three steps (ADD-ONS.md L26, L58).
 *
 *   1. It deletes the jobs that the file lacks. From then on, no host begins a run of them.
 *   2. If a job comes, it waits for their last runs, because that job may be the same work under a new name.
 *   3. It declares the jobs that come or have changed.
 *
 * Each step goes by what the cluster has, and not by what this host had. So it does not matter which file was applied
 * before, or where that command was interrupted. */
#include "deploy.h"

#include <poll.h>
#include <string.h>

#include "base/os/clock.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/jobs/schedule.h"
#include "former_jobs.h"

/* r and answer come from dlock_ask(). The likely reason for a refusal is the loss of the lock, which has its own text.
 */
static void require_answer(const struct tool *tool, const struct deploy *deploy, const char *name, int r,
                           const struct dlock_answer *answer)
{
        if (r == 0 && answer->outcome == DLOCK_REJECTED) {
                const char *reason = phrase("%s", answer->reason);

                table_lock_require(tool, &deploy->lock);
                tool_die(EXIT_FORBIDDEN, "%s: refused: %s", name, reason);
        }
        (void)job_is_yes(tool, name, r, answer);
}

/* --- 1. delete --- */

/* True if the job stays, but hands its command to another job, or gets the command of one. This happens when two lines
 * swap their names. One of the two may have had its run for the current due time, and the other not. */
static bool trades_work(const struct deploy *deploy, const struct table_record *record, const struct apply_step *step)
{
        if (record->hash == step->hash)
                return false;

        for (size_t i = 0; i < deploy->wanted.count; i++)
                if (deploy->wanted.all[i].hash == record->hash)
                        return true;
        for (size_t i = 0; i < deploy->records.count; i++)
                if (deploy->records.all[i].hash == step->hash)
                        return true;

        return false;
}

static void delete_jobs(const struct tool *tool, const struct deploy *deploy)
{
        for (size_t i = 0; i < deploy->records.count; i++) {
                const struct table_record *record = &deploy->records.all[i];
                const struct apply_step *step = apply_steps_find(&deploy->wanted, record->name);
                const struct dlock_due due = { .kind = DLOCK_DUE_DELETE,
                                               .schedule = record->schedule,
                                               .table_token = deploy->lock.token };
                struct dlock_answer answer;

                /* A trade is a rename, so such a job is deleted too, and then comes again. */
                if (record->is_deleted || (step && !trades_work(deploy, record, step)))
                        continue;

                const int r = hosts_amend(tool->dlock, record->name, due, HOSTS_USUAL_TIMEOUT, &answer);
                require_answer(tool, deploy, record->name, r, &answer);
        }
}

/* --- 2. wait --- */

static void wait_for_run(const struct tool *tool, const char *name, uint64_t since_ms)
{
        const struct job_options *options = tool->options;

        for (bool is_first_look = true;; is_first_look = false) {
                PHRASE_SCOPE;
                struct job job;

                job_read_or_exit(tool, name, &job);
                if (!job.due.is_running)
                        return;

                const char *run = phrase("the run of %s on %s, which began %s", name, job.runs[0].host,
                                         jobs_when(job.runs[0].since_wall_ms));
                if (clock_boottime_ms() - since_ms >= options->wait_ms)
                        tool_die(EXIT_NO,
                                 "the old jobs are deleted, but the new ones must wait for %s. "
                                 "Repeat this command when it has ended. To stop it: %s",
                                 run, jobs_break_command(name));
                if (is_first_look)
                        tool_warn("waiting up to %s for %s", words_duration(options->wait_ms), run);
                (void)poll(NULL, 0, TABLE_POLL_MS);
        }
}

static void wait_for_former_jobs(const struct tool *tool, const struct handover *handover)
{
        const uint64_t since_ms = clock_boottime_ms();

        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *record = &handover->records.all[i];

                if (record->is_running && former_job_may_be_renamed(handover, record))
                        wait_for_run(tool, record->name, since_ms);
        }
}

/* --- 3. declare --- */

/* If the job comes or gets another schedule, its first due time is the one after from_wall_ms. */
static void declare(const struct tool *tool, const struct deploy *deploy, const struct apply_step *step,
                    uint64_t from_wall_ms, uint64_t pause_id)
{
        const struct table_record *record = table_records_find(&deploy->records, step->setup.name);
        const struct schedule schedule = declare_get_schedule(&step->setup);
        struct dlock_due due = declare_make_body(&step->setup, &schedule, record ? record->schedule : "");
        const struct dlock_request request = { .operation = DLOCK_OP_DUE, .lock = step->setup.name, .due = &due };
        struct dlock_answer answer;

        due.kind = DLOCK_DUE_DEPLOY;
        due.table_token = deploy->lock.token;
        due.command_hash = step->hash;
        due.id = pause_id;
        due.due_wall_ms = from_wall_ms;
        due.next_wall_ms = 1000 * (uint64_t)calendar_next(&schedule.calendar, (int64_t)(from_wall_ms / 1000));
        /* The times of a request must be in order. */
        due.now_wall_ms = MAX(due.now_wall_ms, due.due_wall_ms);
        due.now_wall_ms = MIN(due.now_wall_ms, due.next_wall_ms);

        const int r = dlock_ask(tool->dlock, &request, &answer);
        require_answer(tool, deploy, step->setup.name, r, &answer);
}

/* Returns 0 also for a job that has a pause of its own. */
static uint64_t find_new_pause(const struct handover *handover, const struct apply_step *step)
{
        const struct table_record *own = table_records_find(&handover->records, step->setup.name);

        return own && own->pause_id != 0 ? 0 : former_job_find_pause(handover, step);
}

/* The jobs that take over a pause come first. In a trade, a later declaration overwrites the hash by which a repeat of
 * this command would find that pause. */
static void declare_coming_jobs(const struct tool *tool, const struct handover *handover, uint64_t from_wall_ms)
{
        const struct apply_steps *coming = &handover->coming;

        for (size_t i = 0; i < coming->count; i++) {
                const uint64_t pause_id = find_new_pause(handover, &coming->all[i]);

                if (pause_id != 0)
                        declare(tool, handover->deploy, &coming->all[i], from_wall_ms, pause_id);
        }
        for (size_t i = 0; i < coming->count; i++)
                if (find_new_pause(handover, &coming->all[i]) == 0)
                        declare(tool, handover->deploy, &coming->all[i], from_wall_ms, /* pause_id= */ 0);
}

static bool has_changed(const struct table_record *record, const struct apply_step *step)
{
        const struct schedule schedule = declare_get_schedule(&step->setup);

        return record->hash != step->hash || record->grace_ms != schedule_get_grace_ms(&schedule) ||
               !calendar_same_schedule(record->schedule, schedule.calendar.text);
}

static void declare_changed_jobs(const struct tool *tool, const struct handover *handover)
{
        for (size_t i = 0; i < handover->records.count; i++) {
                const struct table_record *record = &handover->records.all[i];
                const struct apply_step *step = apply_steps_find(&handover->deploy->wanted, record->name);

                if (step && !record->is_deleted && has_changed(record, step))
                        declare(tool, handover->deploy, step, clock_wall_ms(), /* pause_id= */ 0);
        }
}

/* --- all steps --- */

/* A run or a pause may have begun just before a deletion, so this reads the table again. */
static struct handover begin_handover(const struct tool *tool, const struct deploy *deploy)
{
        struct handover handover = { .deploy = deploy };

        table_records_read(tool, deploy->table, &handover.records);
        for (size_t i = 0; i < deploy->wanted.count; i++) {
                const struct apply_step *step = &deploy->wanted.all[i];
                const struct table_record *record = table_records_find(&handover.records, step->setup.name);

                if (!record || record->is_deleted)
                        apply_steps_append(&handover.coming, step);
        }

        return handover;
}

void deploy_carry_out(const struct tool *tool, const struct deploy *deploy)
{
        if (deploy->wanted.count == 0)
                return;

        delete_jobs(tool, deploy);

        const struct handover handover = begin_handover(tool, deploy);
        if (handover.coming.count > 0)
                wait_for_former_jobs(tool, &handover);

        /* The warnings come first, because a repeat of this command no longer knows which jobs were new. */
        const uint64_t from_wall_ms = former_jobs_find_end_ms(&handover);
        former_jobs_warn(&handover, from_wall_ms);
        declare_coming_jobs(tool, &handover, from_wall_ms);
        declare_changed_jobs(tool, &handover);
        table_lock_require(tool, &deploy->lock);

        free(handover.records.all);
        free(handover.coming.all);
}

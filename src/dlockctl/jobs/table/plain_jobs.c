#include "plain_jobs.h"

#include <string.h>

#include "dlockctl/jobs/apply_check.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"
#include "same_work.h"

struct check {
        struct deploy *deploy;
        struct apply_steps new_work; /* the wanted jobs whose commands the table does not run yet */
        struct apply_steps new_here; /* the other wanted jobs that this host lacks so far */
        struct apply_steps new_time; /* the wanted jobs that keep their commands, but get new schedules */
        bool has_problems;
};

static bool is_twin(const struct job *plain, const struct job_setup *wanted)
{
        return same_work_are_namesakes(plain->name, wanted->name) && same_work_has_user_and_schedule(plain, wanted);
}

/* A crontab tells the cluster no hash. Here and below, "installed" is NULL if this host lacks the plain job. */
static bool is_command_known(const struct job *plain, const struct job_setup *installed)
{
        return installed || (plain->host_count > 0 && !same_work_has_hash(plain, 0));
}

static bool has_command(const struct job *plain, const struct job_setup *installed, const struct apply_step *step)
{
        return same_work_has_hash(plain, step->hash) || (installed && apply_is_same_work(installed, &step->setup));
}

static enum work_match match_equal_command(const struct job *plain, const struct job_setup *wanted)
{
        return same_work_match_equal_command(plain, wanted->name, wanted->calendar.text);
}

static enum work_match match_new_work(const struct deploy *deploy, const struct job *plain,
                                      const struct job_setup *installed, const struct apply_step *step)
{
        PHRASE_SCOPE;

        if (has_command(plain, installed, step))
                return match_equal_command(plain, &step->setup);
        if (!is_twin(plain, &step->setup))
                return WORK_DIFFERS;

        /* Two jobs that have run side by side do not become the same work when one of them is edited. */
        const struct table_record *record = table_records_find(&deploy->records, step->setup.name);
        const bool enters_table = !record || record->is_deleted;
        return enters_table || !is_command_known(plain, installed) ? WORK_SAME_BY_NAME : WORK_DIFFERS;
}

static const char *describe_difference(const struct job *plain, const struct job_setup *installed,
                                       const struct job_setup *wanted)
{
        if (!is_command_known(plain, installed))
                return "seems to have another user or schedule";
        if (installed && strcmp(installed->line, wanted->line) == 0)
                return "has another user";
        return "has another command";
}

static void warn_of_namesake(const struct job *plain, const struct job_setup *installed, const struct job_setup *wanted)
{
        tool_warn("warning: %s %s than %s, so both run. To stop it: dlockctl job pause %s", plain->name,
                  describe_difference(plain, installed, wanted), wanted->name, jobs_quote(plain->name));
}

static const char *list_hosts(const struct job *job)
{
        return job->host_count > 0 ? job_hosts_list(job, /* only_timers= */ false) : "its hosts";
}

static void refuse_unpaused(struct check *check, const struct job *plain, const struct apply_step *step,
                            enum work_match match)
{
        tool_warn("%s seems to do the work of %s, on %s, so both would run%s. First: dlockctl job pause %s",
                  plain->name, step->setup.name, list_hosts(plain), same_work_offer_name(match),
                  jobs_quote(plain->name));
        check->has_problems = true;
}

static void judge_same_work(struct check *check, const struct job *plain, const struct apply_step *step,
                            enum work_match match)
{
        if (!plain->due.is_paused) {
                refuse_unpaused(check, plain, step, match);
        } else if (plain->due.is_running) {
                tool_warn("%s comes, but %s still runs on %s; try again when it has ended", step->setup.name,
                          plain->name, plain->runs[0].host);
                check->has_problems = true;
        } else {
                table_records_append(&check->deploy->plain, plain, step->hash);
        }
}

/* Only its own hosts surely know the user and the command of a plain job. So the table may have got the same work from
 * another host. */
static void check_installed_job(struct check *check, const struct job *plain, const struct job_setup *installed)
{
        for (size_t i = 0; i < check->new_here.count; i++) {
                PHRASE_SCOPE;
                const struct job_setup *wanted = &check->new_here.all[i].setup;
                const enum work_match match =
                        apply_is_same_work(installed, wanted) ? match_equal_command(plain, wanted) : WORK_DIFFERS;

                if (match != WORK_DIFFERS)
                        refuse_unpaused(check, plain, &check->new_here.all[i], match);
                else if (is_twin(plain, wanted))
                        warn_of_namesake(plain, installed, wanted); /* they run side by side already */
        }
}

/* A job that has the command of the plain one must not get its schedule too. Namesakes run side by side already. */
static void check_new_times(struct check *check, const struct job *plain, const struct job_setup *installed)
{
        for (size_t i = 0; i < check->new_time.count; i++) {
                PHRASE_SCOPE;
                const struct apply_step *step = &check->new_time.all[i];

                if (same_work_are_namesakes(plain->name, step->setup.name) || !has_command(plain, installed, step))
                        continue;
                if (match_equal_command(plain, &step->setup) == WORK_SAME)
                        refuse_unpaused(check, plain, step, WORK_SAME);
        }
}

static void check_job(const struct job *job, void *data)
{
        struct check *check = data;
        struct job_setup setup;

        if (job_is_in_table(job))
                return;

        const struct job_setup *installed = same_work_read_installed(job, &setup) ? &setup : NULL;
        if (job->removed && job->host_count == 0 && (!installed || installed->table))
                return;

        if (apply_steps_find(&check->new_work, job->name)) {
                tool_warn(
                        "%s exists outside the table. Choose another name, or first type on %s: dlockctl job remove %s",
                        job->name, list_hosts(job), jobs_quote(job->name));
                check->has_problems = true;
                return;
        }
        if (job->schedule[0] == '\0')
                return;

        if (installed && !job->due.is_paused)
                check_installed_job(check, job, installed);
        if (!job->due.is_paused)
                check_new_times(check, job, installed);
        for (size_t i = 0; i < check->new_work.count; i++) {
                const struct apply_step *step = &check->new_work.all[i];
                const enum work_match match = match_new_work(check->deploy, job, installed, step);

                if (match != WORK_DIFFERS) {
                        judge_same_work(check, job, step, match);
                        return;
                }
                if (!job->due.is_paused && same_work_are_namesakes(job->name, step->setup.name))
                        warn_of_namesake(job, installed, &step->setup);
        }
}

bool plain_jobs_check(const struct tool *tool, struct deploy *deploy)
{
        struct check check = { .deploy = deploy };

        for (size_t i = 0; i < deploy->wanted.count; i++) {
                const struct apply_step *step = &deploy->wanted.all[i];
                const struct table_record *record = table_records_find(&deploy->records, step->setup.name);

                if (!record || record->is_deleted || record->hash != step->hash) {
                        apply_steps_append(&check.new_work, step);
                        continue;
                }
                if (step->change == APPLY_ADDED)
                        apply_steps_append(&check.new_here, step);
                if (record->pause_id == 0 && !calendar_same_schedule(record->schedule, step->setup.calendar.text))
                        apply_steps_append(&check.new_time, step);
        }
        if (check.new_work.count > 0 || check.new_here.count > 0 || check.new_time.count > 0)
                tool_require(jobs_read(tool, /* name= */ NULL, /* consistent= */ true, check_job, &check));
        free(check.new_work.all);
        free(check.new_here.all);
        free(check.new_time.all);

        return !check.has_problems;
}

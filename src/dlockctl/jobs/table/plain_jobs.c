#include "plain_jobs.h"

#include <string.h>

#include "dlockctl/jobs/apply_check.h"
#include "dlockctl/jobs/units.h"
#include "format/principal.h"
#include "report/jobs/job_hosts.h"
#include "report/jobs/job_tables.h"

struct check {
        struct deploy *deploy;
        struct apply_steps new_work; /* the wanted jobs whose commands the table does not run yet */
        struct apply_steps new_here; /* the other wanted jobs that this host lacks so far */
        bool has_problems;
};

static bool has_host_with_hash(const struct job *job, uint32_t hash)
{
        for (size_t i = 0; i < job->host_count; i++)
                if (job->hosts[i].command_hash == hash)
                        return true;

        return false;
}

/* True for "bill" and "shop::bill", if both have the same user. */
static bool is_namesake(const struct job *plain, const struct job_setup *wanted)
{
        const char *short_name = wanted->name + strlen(wanted->table) + strlen(JOB_TABLE_MARK);

        if (strcmp(plain->name, short_name) != 0)
                return false;

        const struct passwd *user = getpwnam(wanted->user);
        return user && strcmp(plain->user, principal_of_uid(user->pw_uid).text) == 0;
}

/* "installed" is NULL if this host lacks the plain job. */
static bool may_be_same_work(const struct job *plain, const struct job_setup *installed, const struct apply_step *step)
{
        PHRASE_SCOPE;

        if (has_host_with_hash(plain, step->hash))
                return true;
        if (installed)
                return apply_is_same_work(installed, &step->setup);

        /* "job add" and cron tell the cluster no hash, so only the name is left to go by. */
        const bool is_command_unknown = plain->host_count == 0 || has_host_with_hash(plain, 0);
        return is_command_unknown && is_namesake(plain, &step->setup);
}

static const char *list_hosts(const struct job *job)
{
        return job->host_count > 0 ? job_hosts_list(job, /* only_timers= */ false) : "its hosts";
}

static void refuse_unpaused(struct check *check, const struct job *plain, const struct apply_step *step)
{
        tool_warn("%s seems to do the work of %s, on %s, so both would run. First: dlockctl job pause %s", plain->name,
                  step->setup.name, list_hosts(plain), jobs_quote(plain->name));
        check->has_problems = true;
}

static void judge_same_work(struct check *check, const struct job *plain, const struct apply_step *step)
{
        if (!plain->due.is_paused) {
                refuse_unpaused(check, plain, step);
        } else if (plain->due.is_running) {
                tool_warn("%s comes, but %s still runs on %s; try again when it has ended", step->setup.name,
                          plain->name, plain->runs[0].host);
                check->has_problems = true;
        } else {
                table_records_append(&check->deploy->plain, plain, step->hash);
        }
}

/* Only its own hosts know the command of a "job add". So the table may have got the same work from another host. */
static void check_installed_job(struct check *check, const struct job *plain, const struct job_setup *installed)
{
        for (size_t i = 0; i < check->new_here.count; i++) {
                PHRASE_SCOPE;

                if (apply_is_same_work(installed, &check->new_here.all[i].setup))
                        refuse_unpaused(check, plain, &check->new_here.all[i]);
        }
}

static void check_job(const struct job *job, void *data)
{
        struct check *check = data;
        struct job_setup setup;

        if (job_is_in_table(job))
                return;

        const bool is_installed = job_has_units(job->name) && units_read(job_unit_path(job->name, "service"), &setup);
        if (job->removed && job->host_count == 0 && (!is_installed || setup.table))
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

        if (is_installed && !job->due.is_paused)
                check_installed_job(check, job, &setup);
        for (size_t i = 0; i < check->new_work.count; i++) {
                const struct apply_step *step = &check->new_work.all[i];

                if (may_be_same_work(job, is_installed ? &setup : NULL, step)) {
                        judge_same_work(check, job, step);
                        return;
                }
                if (!job->due.is_paused && is_namesake(job, &step->setup))
                        tool_warn(
                                "warning: %s has another command than %s, so both run. "
                                "To stop it: dlockctl job pause %s",
                                job->name, step->setup.name, jobs_quote(job->name));
        }
}

bool plain_jobs_check(const struct tool *tool, struct deploy *deploy)
{
        struct check check = { .deploy = deploy };

        for (size_t i = 0; i < deploy->wanted.count; i++) {
                const struct apply_step *step = &deploy->wanted.all[i];
                const struct table_record *record = table_records_find(&deploy->records, step->setup.name);

                if (!record || record->is_deleted || record->hash != step->hash)
                        apply_steps_append(&check.new_work, step);
                else if (step->change == APPLY_ADDED)
                        apply_steps_append(&check.new_here, step);
        }
        if (check.new_work.count > 0 || check.new_here.count > 0)
                tool_require(jobs_read(tool, /* name= */ NULL, /* consistent= */ true, check_job, &check));
        free(check.new_work.all);
        free(check.new_here.all);

        return !check.has_problems;
}

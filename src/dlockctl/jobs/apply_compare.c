/* apply_compare.c - finds the wanted jobs that have changed, and checks that the removals are safe. */
#include "apply_compare.h"

#include <string.h>
#include <unistd.h>

#include "dlockctl/host/systemctl.h"
#include "env_file.h"
#include "hosts.h"
#include "table/way_back.h"
#include "unit_file.h"
#include "units.h"

struct declaration apply_read_job(const struct tool *tool, const struct apply_step *step)
{
        const char *name = step->setup.name;
        struct declaration declaration = { .setup = &step->setup };

        declaration.has_same_timer = unit_file_has_text(job_unit_path(name, "timer"), step->timer_text);
        declaration.has_same_service = units_have_service(&step->setup, step->service_text);
        declare_read(tool, &declaration);

        return declaration;
}

/* --- the wanted jobs --- */

/* Returns a table from systemctl, in which a space follows the name of each timer. A failure ends dlockctl. */
static const char *list_stopped_timers(void)
{
        const char *pattern = JOB_UNIT_PREFIX "*.timer";
        const char *const words[] = { "list-units", "-al", "--plain", "--state=inactive,failed", pattern, NULL };
        const char *table = "";

        if (systemd_runs())
                tool_require(systemctl_run(words, &table));

        return table;
}

static bool needs_update(const struct tool *tool, const struct declaration *declaration, const char *stopped_timers)
{
        const struct job_setup *setup = declaration->setup;
        const char *timer = job_unit(setup->name, "timer");
        const bool is_enabled = access(phrase(UNIT_FILE_TIMER_LINKS "%s", timer), F_OK) == 0;
        const bool is_stopped = strstr(stopped_timers, phrase("%s ", timer)) != NULL;

        if (!is_enabled || is_stopped)
                return true;
        if (!declaration->has_same_timer || !declaration->has_same_service)
                return true;
        if (declare_is_needed(tool->dlock, declaration))
                return true;
        /* An interrupted deploy may have left the file of a former user, and the job would not run beside it. */
        if (setup->table && setup->variables.count == 0)
                return env_file_exists_in_table(setup->name);

        return !unit_file_has_text(env_file_path_of(setup), env_file_compose(&setup->variables));
}

/* It reads every job, even a new one, because that also checks that the cluster can take the job. */
static void mark_changed_jobs(const struct tool *tool, struct apply_steps *wanted, const char *stopped_timers)
{
        for (size_t i = 0; i < wanted->count; i++) {
                PHRASE_SCOPE; /* frees the strings that this iteration makes */
                struct apply_step *step = &wanted->all[i];
                const struct declaration declaration = apply_read_job(tool, step);

                if (step->change == APPLY_UNCHANGED && needs_update(tool, &declaration, stopped_timers))
                        step->change = APPLY_CHANGED;
        }
}

/* --- the removed jobs --- */

/* Returns the name of the last plain job that the plan adds, or NULL. */
static const char *find_added_job(const struct apply_steps *wanted)
{
        const char *name = NULL;

        for (size_t i = 0; i < wanted->count; i++)
                if (wanted->all[i].change == APPLY_ADDED && !wanted->all[i].setup.table)
                        name = wanted->all[i].setup.name;

        return name;
}

/* A job that goes while another comes may be the same work under a new name, and so under another lock. So the old job
 * must not be running, and no other host may start it (ADD-ONS.md L22). Returns the problem, or NULL. */
static const char *judge_rename(struct dlock *dlock, const struct job *old, const char *new_name)
{
        const char *others = hosts_list_others(dlock, old, /* only_timers= */ false);
        const bool has_other_hosts = others[0] != '\0';

        if (has_other_hosts && !old->due.is_paused)
                return phrase(
                        "%s goes and %s comes. If that is a new name, %s would do the work a second time. "
                        "First: dlockctl job pause %s",
                        old->name, new_name, others, jobs_quote(old->name));
        if (old->due.is_running)
                return phrase("%s comes, but %s still runs on %s; try again when it has ended", new_name, old->name,
                              old->runs[0].host);

        return NULL;
}

static bool check_removals(const struct tool *tool, const struct apply_plan *plan)
{
        const char *added_name = find_added_job(&plan->wanted);
        bool are_safe = true;

        for (size_t i = 0; i < plan->removed.count; i++) {
                PHRASE_SCOPE;

                if (plan->removed.all[i].setup.table)
                        continue; /* its deploy makes a rename safe */
                /* Even without an added job, this read proves that the cluster answers before anything is removed. */
                const struct declaration old = apply_read_job(tool, &plan->removed.all[i]);
                const char *problem = added_name ? judge_rename(tool->dlock, &old.job, added_name) : NULL;

                if (problem) {
                        tool_warn("%s", problem);
                        are_safe = false;
                }
        }

        return are_safe;
}

bool apply_compare(struct tool *tool, struct apply_plan *plan)
{
        const char *stopped_timers = list_stopped_timers();

        tool_require(tool_open(tool));
        mark_changed_jobs(tool, &plan->wanted, stopped_timers);

        const bool may_add = way_back_check_steps(tool, &plan->wanted);
        return check_removals(tool, plan) && may_add;
}

#include "variables_owner.h"

#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#include "apply_check.h"
#include "units.h"
#include "table/same_work.h"
#include "variables.h"

/* --- two names for one file --- */

const char *variables_owner_describe_clash(const char *job_name, const char *installed_name)
{
        return phrase(
                "the name %s is taken, by %s: both would get the variables of %s. Choose another name, or "
                "first: dlockctl job remove %s",
                job_name, installed_name, variables_admin_path(job_name), jobs_quote(installed_name));
}

const char *variables_owner_judge_name(const char *job_name)
{
        _cleanup_free_ const char **services = units_list_services();
        const char *own_service = job_unit(job_name, "service");
        const char *own_file = variables_admin_path(job_name);
        struct job_setup other;

        if (!services)
                tool_exit(EXIT_USAGE);
        for (size_t i = 0; services[i]; i++) {
                const char *service = basename(services[i]);

                if (strcmp(service, own_service) == 0 || strcmp(variables_path_of_service(service), own_file) != 0)
                        continue;
                if (units_read(services[i], &other))
                        return variables_owner_describe_clash(job_name, other.name);
        }
        return NULL;
}

/* --- a job that changes its name --- */

/* A dangling link counts too, because it keeps the job from running. */
static bool exists(const char *path)
{
        struct stat status;

        return lstat(path, &status) == 0;
}

static const char *format_drop_in_directory(const char *job_name, const char *kind)
{
        return phrase("%s.d", job_unit_path(job_name, kind));
}

static bool has_drop_ins(const char *directory)
{
        _cleanup_(globfree) glob_t found = { 0 };

        return glob(phrase("%s/*.conf", directory), GLOB_NOESCAPE, NULL, &found) == 0;
}

static void add_copy(char **copying, const char *from, const char *to)
{
        if (!exists(to))
                phrase_join(copying, " && ", phrase("cp -a %s %s", words_quote(from), words_quote(to)));
}

/* Returns the shell commands that copy what the new name lacks, or "". */
static const char *format_missing_copies(const char *old_name, const char *new_name)
{
        static const char *const kinds[] = { "service", "timer" };
        char *copying = "";

        if (exists(variables_admin_path(old_name)))
                add_copy(&copying, variables_admin_path(old_name), variables_admin_path(new_name));
        for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
                const char *directory = format_drop_in_directory(old_name, kinds[i]);

                if (has_drop_ins(directory))
                        add_copy(&copying, directory, format_drop_in_directory(new_name, kinds[i]));
        }
        return copying;
}

static bool check_copies(const char *old_name, const char *new_name)
{
        const char *copying = format_missing_copies(old_name, new_name);

        if (copying[0] == '\0')
                return true;
        tool_warn(
                "%s seems to take over from %s, but would run without its variables or drop-ins. If it needs none, "
                "make empty copies. Otherwise first type as root: %s",
                new_name, old_name, copying);
        return false;
}

/* A job enters or leaves a table if the user is the same, and two of these are too: name, schedule, command
 * (ADD-ONS.md L27). */
static bool crosses_table(const struct job_setup *installed, const struct job_setup *wanted)
{
        const struct job_setup *plain = wanted->table ? installed : wanted;
        const struct job_setup *of_table = wanted->table ? wanted : installed;

        if (plain->table || !of_table->table || strcmp(installed->user, wanted->user) != 0)
                return false;

        const bool has_name = same_work_are_namesakes(plain->name, of_table->name);
        const bool has_schedule = calendar_same_schedule(installed->calendar.text, wanted->calendar.text);

        if (has_name && has_schedule)
                return true;
        if (!has_name && !has_schedule)
                return false;
        /* Only the first job may have the full path of "job add". */
        return apply_is_same_work(plain, of_table);
}

/* This saves the reading of most services. */
static bool has_own_files(const char *service_path)
{
        const char *stem = phrase("%.*s", (int)(strrchr(service_path, '.') - service_path), service_path);

        return exists(variables_path_of_service(basename(service_path))) || exists(phrase("%s.service.d", stem)) ||
               exists(phrase("%s.timer.d", stem));
}

static bool check_installed_job(const char *path, const struct apply_steps *added, const struct apply_steps *removed)
{
        PHRASE_SCOPE;
        struct job_setup installed;
        bool is_safe = true;

        if (!has_own_files(path) || units_try_read(path, &installed) != UNITS_READ)
                return true;

        const bool goes = apply_steps_find(removed, installed.name) != NULL;

        for (size_t i = 0; i < added->count; i++) {
                const struct job_setup *wanted = &added->all[i].setup;
                const bool is_renamed = goes && apply_is_same_work(&installed, wanted);

                if ((is_renamed || crosses_table(&installed, wanted)) && !check_copies(installed.name, wanted->name))
                        is_safe = false;
        }
        return is_safe;
}

/* The old job may have been removed first. Then only its files are left, and only its name is known. */
static bool check_removed_job(const char *old_name, const char *new_name)
{
        return !job_unit(old_name, "service") || job_has_units(old_name) || check_copies(old_name, new_name);
}

/* Finds the tables that have left a file for a job of this name, such as /etc/default/dlock-job-shop::backup. */
static bool check_former_tables(const char *plain_name)
{
        const size_t prefix_length = strlen(VARIABLES_OF_JOBS "/" JOB_UNIT_PREFIX);
        const char *ending = variables_admin_path(plain_name) + prefix_length;
        _cleanup_(globfree) glob_t found = { 0 };
        bool is_safe = true;

        (void)glob(phrase(VARIABLES_OF_JOBS "/" JOB_UNIT_PREFIX "*" JOB_TABLE_MARK "%s", ending), 0, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const char *table = found.gl_pathv[i] + prefix_length;
                const char *old_name =
                        phrase("%.*s" JOB_TABLE_MARK "%s", (int)job_table_measure(table), table, plain_name);

                if (!check_removed_job(old_name, plain_name))
                        is_safe = false;
        }
        return is_safe;
}

/* A job never takes over from that of another table, which is another application or stage: staging::backup must not
 * get the secrets of shop::backup. */
static bool check_removed_namesakes(const struct job_setup *wanted)
{
        PHRASE_SCOPE;

        if (!wanted->table)
                return check_former_tables(wanted->name);

        const char *plain_name = wanted->name + strlen(wanted->table) + strlen(JOB_TABLE_MARK);
        return check_removed_job(plain_name, wanted->name);
}

static bool check_added_jobs(const struct apply_steps *added, const struct apply_steps *removed)
{
        _cleanup_free_ const char **services = units_list_services();
        bool is_safe = services != NULL;

        for (size_t i = 0; services && services[i]; i++)
                if (!check_installed_job(services[i], added, removed))
                        is_safe = false;
        for (size_t i = 0; i < added->count; i++)
                if (!check_removed_namesakes(&added->all[i].setup))
                        is_safe = false;
        return is_safe;
}

bool variables_owner_check_job(const struct job_setup *wanted)
{
        struct apply_step step = { .setup = *wanted, .change = APPLY_ADDED };

        step.setup.line = job_format_shell_line(wanted);
        return job_has_units(wanted->name) ||
               check_added_jobs(&(struct apply_steps){ .all = &step, .count = 1 }, &(struct apply_steps){ .count = 0 });
}

bool variables_owner_check_plan(const struct apply_plan *plan)
{
        struct apply_steps added = { .count = 0 };

        for (size_t i = 0; i < plan->wanted.count; i++)
                if (plan->wanted.all[i].change == APPLY_ADDED)
                        apply_steps_append(&added, &plan->wanted.all[i]);

        const bool is_safe = added.count == 0 || check_added_jobs(&added, &plan->removed);
        free(added.all);
        return is_safe;
}

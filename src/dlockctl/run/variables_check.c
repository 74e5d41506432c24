#include "variables_check.h"

#include <errno.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#include "base/os/file.h"
#include "bus/systemd.h"
#include "dlockctl/host/job_units.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/variables.h"
#include "dlockctl/jobs/variables_copy.h"
#include "dlockctl/unit_status.h"
#include "report/services.h"
#include "table_variables.h"

/* A busy systemd must not delay the job for long. */
#define SYSTEMD_ANSWER_MS 2000

static bool is_link(const char *path)
{
        struct stat status;

        return lstat(path, &status) == 0 && S_ISLNK(status.st_mode);
}

static bool is_same_file(const char *one_path, const char *other_path)
{
        struct stat one, other;

        if (stat(one_path, &one) < 0 || stat(other_path, &other) < 0)
                return false;
        return one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/* Returns true if a drop-in names this file in an EnvironmentFile=, which systemd reads after each ExecStartPre=. */
static bool is_loaded_directly(const char *job_name, const char *path)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SYSTEMD_ANSWER_MS };
        _cleanup_free_ char *files = systemd_get(&systemd, job_unit(job_name, "service"), "Service.EnvironmentFiles");

        for (char *rest = files; rest;) {
                _cleanup_(globfree) glob_t found = {};

                /* systemd takes each path for a pattern. */
                (void)glob(strsep(&rest, "\n"), 0, nullptr, &found);
                for (size_t i = 0; i < found.gl_pathc; i++)
                        if (is_same_file(found.gl_pathv[i], path))
                                return true;
        }
        return false;
}

/* The functions below return why the variables have not arrived, or NULL. */

/* A host without dbus gives no answer, and must run its jobs all the same. systemd may show the name of the
 * file with or without its escapes, so only the beginning is compared. */
static const char *judge_setting(const char *job_name, const char *path, const char *directory)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SYSTEMD_ANSWER_MS };
        _cleanup_free_ char *files = systemd_get(&systemd, job_unit(job_name, "service"), "Service.EnvironmentFiles");

        if (systemd.error != 0 || strstr(files, phrase("%s/" JOB_UNIT_PREFIX, directory)))
                return NULL;
        return phrase("systemd has not read %s; expected no drop-in that empties EnvironmentFile=", path);
}

/* systemd ignores a failure with an optional file. It shows here too, unless the file is hidden from the job's user. */
static const char *judge_file(const char *path)
{
        _cleanup_free_ char *text = NULL;
        const int r = file_read_text(path, &text);

        if (r == -ENOENT && is_link(path))
                return phrase("%s is a link to a file that does not exist", path);
        if (r == 0 || r == -ENOENT || r == -EACCES)
                return NULL;
        return phrase("cannot read %s: %s", path, strerror(-r));
}

static const char *judge_plain_job(const char *name)
{
        const char *path = env_file_path(name);
        const char *fault = judge_file(path);
        struct stat status;

        if (fault || !file_may_exist(path))
                return fault;
        if (stat(path, &status) == 0 && status.st_size == 0)
                return phrase("%s is empty; apply the job's file again", path);
        return judge_setting(name, path, SERVICES_UNITS);
}

static const char *judge_file_of_admin(const char *name)
{
        const char *path = variables_admin_path(name);
        const char *fault = variables_copy_get_fault(name) ?: judge_file(path);

        if (fault || access(path, F_OK) < 0)
                return fault;
        /* A new start would not help, because its ExecStartPre= would write the file again. */
        if (variables_copy_is_outdated(name) && !is_loaded_directly(name, path))
                return phrase(
                        "%s has changed since this start has read it. If an ExecStartPre= writes it, add "
                        "EnvironmentFile=-%s to that drop-in",
                        path, path);
        /* The path of the copy ends like that of the file. */
        return judge_setting(name, path, VARIABLES_OF_JOBS);
}

static const char *judge_job_of_table(const char *name)
{
        if (!table_variables_are_passed() && env_file_exists_in_table(name))
                return "systemd has not passed them; expected a complete deploy, "
                       "and no drop-in that empties LoadCredential=";
        return NULL;
}

struct step variables_check(const struct run_plan *plan)
{
        PHRASE_SCOPE;

        if (!unit_status_is_job() || !job_has_units(plan->lock))
                return step_go();

        const bool is_in_table = plan->options->table_hash != 0;
        const char *reason = is_in_table ? judge_job_of_table(plan->lock) : judge_plain_job(plan->lock);

        if (!reason)
                reason = judge_file_of_admin(plan->lock);
        if (!reason)
                return step_go();
        return step_end(conclusion_make(JOB_UNIT_EXIT_NO_VARIABLES, "%s does not run without its variables: %s",
                                        plan->label, reason));
}

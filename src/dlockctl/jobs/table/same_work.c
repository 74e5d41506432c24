#include "same_work.h"

#include <string.h>
#include <unistd.h>

#include "dlockctl/jobs/units.h"
#include "dlockctl/user_text_lookup.h"
#include "format/principal.h"
#include "report/job_tables.h"

bool same_work_are_namesakes(const char *plain_name, const char *name_in_table)
{
        return strcmp(plain_name, name_in_table + job_table_measure(name_in_table) + strlen(JOB_TABLE_MARK)) == 0;
}

bool same_work_has_hash(const struct job *job, uint32_t hash)
{
        for (size_t i = 0; i < job->host_count; i++)
                if (job->hosts[i].command_hash == hash)
                        return true;

        return false;
}

bool same_work_read_installed(const struct job *job, struct job_setup *ret_setup)
{
        if (!job_has_units(job->name) || !units_read(job_unit_path(job->name, "service"), ret_setup))
                return false;
        if (ret_setup->command_error < 0 && geteuid() == 0)
                tool_die(EXIT_USAGE, UNITS_NO_COMMAND, job->name, strerror(-ret_setup->command_error));
        return true;
}

/* The cluster has only a uid, which comes from one of the job's hosts, and may belong to another user here. So those
 * hosts are asked for the name. If none tells it, the uid is compared. */
static bool has_user_elsewhere(const struct job *job, const char *user_name)
{
        bool is_name_known = false;

        for (size_t i = 0; i < job->host_count; i++) {
                const char *name = user_text_name(job->user, job->hosts[i].name);

                if (strcmp(name, user_name) == 0)
                        return true;
                if (strcmp(name, job->user) != 0)
                        is_name_known = true;
        }

        const struct passwd *user = getpwnam(user_name);
        return !is_name_known && user && strcmp(job->user, principal_of_uid(user->pw_uid).text) == 0;
}

static bool has_schedule(const struct job *job, const char *schedule)
{
        for (size_t i = 0; i < job->host_count; i++)
                if (calendar_same_schedule(job->hosts[i].schedule, schedule))
                        return true;

        return calendar_same_schedule(job->schedule, schedule);
}

bool same_work_has_user_and_schedule(const struct job *job, const struct job_setup *other)
{
        struct job_setup installed;

        if (!has_schedule(job, other->calendar.text))
                return false;
        if (same_work_read_installed(job, &installed))
                return strcmp(installed.user, other->user) == 0;
        return has_user_elsewhere(job, other->user);
}

enum work_match same_work_match_equal_command(const struct job *job, const char *name, const char *schedule)
{
        /* A host with an older schedule still runs a plain job by it, but skips a job of a table. */
        if (job_is_in_table(job)) {
                if (calendar_same_schedule(job->schedule, schedule))
                        return WORK_SAME;
                return same_work_are_namesakes(name, job->name) ? WORK_SAME_BY_NAME : WORK_DIFFERS;
        }
        if (has_schedule(job, schedule))
                return WORK_SAME;
        return same_work_are_namesakes(job->name, name) ? WORK_SAME_BY_NAME : WORK_DIFFERS;
}

const char *same_work_offer_name(enum work_match match)
{
        return match == WORK_SAME_BY_NAME ? " (if it is other work, choose another name)" : "";
}

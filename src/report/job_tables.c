#include "report/job_tables.h"

#include "base/phrase.h"
#include "format/calendar.h"
#include "format/job_table.h"

const char *job_table_name(const char *job_name)
{
        return phrase("%.*s", (int)job_table_measure(job_name), job_name);
}

bool job_table_wants(const struct job *job, uint32_t command_hash, const char *schedule)
{
        if (!job_is_in_table(job) || job->removed)
                return false;
        return command_hash == job->deployed_hash && calendar_same_schedule(schedule, job->schedule);
}

const char *job_table_list_outdated(const struct job *job)
{
        char *names = "";

        if (!job_is_in_table(job))
                return "";
        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++)
                if (!job_table_wants(job, host->command_hash, host->schedule))
                        phrase_join(&names, ", ", host->name);
        return names;
}

bool job_table_is_skipped_by_all(const struct job *job)
{
        if (!job_is_in_table(job) || job->removed)
                return false;
        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++)
                if (job_table_wants(job, host->command_hash, host->schedule))
                        return false;
        return job->host_count > 0;
}

/* Without --user, the file of a deploy user could choose any user for its jobs. */
const char *job_table_advise_apply(const char *job_name, bool is_of_root)
{
        return phrase("dlockctl job apply --table %s%s --remove FILE", job_table_name(job_name),
                      is_of_root ? "" : " --user USER");
}

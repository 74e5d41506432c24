#include "shutdown/job_list.h"

#include <fnmatch.h>

#include "base/alloc.h"

bool job_list_has(const struct systemd_jobs *jobs, uint32_t id)
{
        for (size_t i = 0; i < jobs->count; i++)
                if (jobs->all[i].id == id)
                        return true;
        return false;
}

void job_list_add(struct systemd_jobs *jobs, const struct systemd_job *job)
{
        if (job_list_has(jobs, job->id))
                return;
        jobs->all = alloc_resized(jobs->all, jobs->count + 1, sizeof(*job));
        jobs->all[jobs->count++] = *job;
}

bool job_stops_waiter(const struct systemd_job *job)
{
        return job->is_stop && fnmatch("dlock-shutdown*.service", job->unit, 0) == 0;
}

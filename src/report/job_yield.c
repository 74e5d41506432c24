#include "report/job_yield.h"

#include <string.h>

#include "base/cleanup.h"
#include "report/job_hosts.h"
#include "report/job_state.h"

static const struct broken_host not_broken = { .first_failure = NULL };

static bool has_ended_on(const struct job_run *run, const char *name)
{
        return run->result != JOB_RUNS && strcmp(run->host, name) == 0;
}

const struct job_run *job_hosts_last_run(const struct job *job, const char *name)
{
        for (size_t i = 0; i < job->run_count; i++)
                if (has_ended_on(&job->runs[i], name))
                        return &job->runs[i];
        return NULL;
}

static bool is_last_run_of_its_host(const struct job *job, const struct job_run *run)
{
        return run == job_hosts_last_run(job, run->host);
}

/* --- broken hosts --- */

/* A failure is shared if it is one of a series of failures in a row, and some host of that series has recovered. */
static bool is_shared_failure(const struct job *job, size_t failure)
{
        size_t newest_of_series = failure;

        while (newest_of_series > 0 && job_run_has_failed(&job->runs[newest_of_series - 1]))
                newest_of_series--;
        for (size_t i = newest_of_series; i < job->run_count; i++) {
                if (!job_run_has_failed(&job->runs[i]))
                        break;
                const bool has_recovered = !job_run_has_failed(job_hosts_last_run(job, job->runs[i].host));
                if (has_recovered)
                        return true;
        }
        return false;
}

static bool has_succeeded_since(const struct job *job, size_t failure)
{
        for (size_t newer = 0; newer < failure; newer++)
                if (job->runs[newer].result == JOB_OK)
                        return true;
        return false;
}

/* Walks back in time to the last success of this host, and counts its failures. It is broken if enough of them were not
 * shared, and another host has succeeded since the oldest one. */
static struct broken_host judge_host(const struct job *job, const char *name)
{
        size_t failures = 0, unshared_failures = 0;
        size_t oldest_failure = 0;

        for (size_t i = 0; i < job->run_count; i++) {
                if (!has_ended_on(&job->runs[i], name))
                        continue;
                if (job->runs[i].result == JOB_OK)
                        break;
                oldest_failure = i;
                failures++;
                if (!is_shared_failure(job, i))
                        unshared_failures++;
        }
        if (unshared_failures < LIMIT_JOB_FAILURES || !has_succeeded_since(job, oldest_failure))
                return not_broken;
        return (struct broken_host){ .first_failure = &job->runs[oldest_failure], .failures = failures };
}

static bool may_still_start_job(const struct job *job, const char *name)
{
        /* An empty list may mean that no hosts were recorded, and a full list may have had no room for some. */
        const bool knows_all_hosts = job->host_count > 0 && job->host_count < LIMIT_JOB_HOSTS;

        if (name[0] == '\0')
                return false;
        return !knows_all_hosts || job_hosts_find(job, name);
}

struct broken_host job_hosts_find_broken(const struct job *job)
{
        for (size_t i = 0; i < job->run_count; i++) {
                const struct job_run *run = &job->runs[i];
                const bool is_host_failing = job_run_has_failed(run) && is_last_run_of_its_host(job, run);

                if (!is_host_failing || !may_still_start_job(job, run->host))
                        continue;
                const struct broken_host host = judge_host(job, run->host);
                if (host.first_failure)
                        return host;
        }
        return not_broken;
}

/* --- yielding --- */

/* Returns true if this host has failed since the job last succeeded anywhere. */
static bool has_failed_since_last_success(const struct job *job, const char *name)
{
        for (size_t i = job_last_ended_index(job); i < job->run_count; i++) {
                const struct job_run *ended = &job->runs[i];

                if (!job_run_has_failed(ended))
                        return false;
                if (strcmp(ended->host, name) == 0)
                        return true;
        }
        return false;
}

/* A broken host must not yield for ever. Its failures would drop out of job->runs, and its problem would end although
 * it has never succeeded (ADD-ONS.md L18).
 *
 * So this judges a shorter list, which forgets the failures two runs earlier. In these two runs the host can try again,
 * while its problem is still listed. */
static bool is_recently_broken(const struct job *job, const char *name)
{
        struct job recent = *job;

        recent.run_count = MIN(job->run_count, (size_t)LIMIT_JOB_RUNS - 2);
        return judge_host(&recent, name).first_failure != NULL;
}

bool job_hosts_must_yield(const struct job *job, const char *name)
{
        return has_failed_since_last_success(job, name) || is_recently_broken(job, name);
}

size_t job_hosts_count_ahead(const struct job *job, const char *name)
{
        const struct job_run *own = job_hosts_last_run(job, name);
        size_t count = 0;

        if (!own)
                return 0;
        for (size_t i = (size_t)(own - job->runs) + 1; i < job->run_count; i++) {
                const struct job_run *older = &job->runs[i];

                if (is_last_run_of_its_host(job, older) && job_hosts_must_yield(job, older->host))
                        count++;
        }
        return count;
}

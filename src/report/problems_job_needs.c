#include "report/problems_job_needs.h"

#include <string.h>

#include "base/text.h"
#include "report/job_hosts.h"
#include "report/job_needs.h"
#include "report/job_tables.h"
#include "report/job_words.h"
#include "report/problems_internal.h"
#include "report/service_locks.h"

constexpr uint64_t ROLLING_MS = 5 * 60 * 1000;

void problems_find_host_of_service(struct report_reader *reader, struct job *job)
{
        const char *service = job_hosts_find_service(job, /* except_host= */ "");
        const char *lock = service ? services_lock_of(service) : nullptr;

        if (!lock || !job_needs_has_barred_host(job))
                return;
        if (!reader_ask(reader, (struct dlock_request){ .operation = DLOCK_OP_SHOW, .lock = lock }))
                return;
        /* With --slots, any of several hosts may run the job. */
        if (reader->answer.count == 1)
                text_add(job->service_host, sizeof(job->service_host), "%s", reader->answer.rows[0].host);
}

/* --- whether any host is left --- */

enum presence { PRESENCE_UNKNOWN, PRESENCE_HERE, PRESENCE_AWAY };

/* A host that is no member may have been renamed, or may reach the cluster without a node. */
static enum presence find_presence(const struct members *members, const char *host)
{
        enum presence presence = PRESENCE_UNKNOWN;

        if (!members)
                return PRESENCE_HERE;
        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];

                if (strcmp(member->link.host_name, host) != 0)
                        continue;
                if (!member_is_missing(member))
                        return PRESENCE_HERE;
                presence = PRESENCE_AWAY;
        }
        return presence;
}

static bool can_run(const struct problems *problems, const struct job *job, const struct job_host *host)
{
        const bool lacks_service = job->service_host[0] != '\0' && strcmp(job->service_host, host->name) != 0;
        const bool is_outdated = job_is_in_table(job) && !job_table_wants(job, host->command_hash, host->schedule);

        return !lacks_service && !is_outdated && find_presence(problems->members, host->name) == PRESENCE_HERE;
}

/* Returns a barred host that could otherwise run the job, or nullptr if there is none, or if another host can run it.
 */
static const struct job_host *find_last_resort(const struct problems *problems, const struct job *job)
{
        const struct job_host *barred = nullptr;

        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++) {
                if (!can_run(problems, job, host))
                        continue;
                if (!host->is_barred)
                        return nullptr;
                barred = barred ?: host;
        }
        return barred;
}

/* --- the problems --- */

static struct problem make_problem(const struct job *job)
{
        const uint64_t barred_for_ms = time_between(job_needs_find_since(job), job->age_ms);

        return (struct problem){
                .kind = PROBLEM_JOB_HOSTS_DIFFER,
                .subject = job->name,
                .command = phrase("dlockctl job needs %s", jobs_quote(job->name)),
                .since_wall_ms = problems_wall_ms_before(barred_for_ms),
                .is_of_user = !job_is_of_root(job),
                .may_heal = barred_for_ms < PROBLEMS_DEPLOY_MS,
                .harms = harms_of_degree(HARM_FAILING),
        };
}

bool problems_find_only_barred_hosts(struct problems *problems, const struct job *job)
{
        const struct job_host *host = job_needs_has_barred_host(job) ? find_last_resort(problems, job) : nullptr;

        if (!host)
                return false;

        struct problem problem = make_problem(job);

        problem.command = job_needs_advise_override(job, host);
        /* A change that goes from host to host may reach the host of the service last. */
        problem.may_heal =
                job->service_host[0] != '\0' && time_between(host->barred_since_ms, job->age_ms) < ROLLING_MS;
        problem.harms = harms_of_degree(HARM_DOWN);
        problems_add(problems, problem,
                     "%s. No other member can run it now. To run it there all the same, override the list with \"%s\"",
                     job_needs_describe(job), problem.command);
        return true;
}

bool problems_find_barred_hosts(struct problems *problems, const struct job *job)
{
        if (!job_needs_has_barred_host(job))
                return false;
        problems_add(problems, make_problem(job), "%s", job_needs_describe(job));
        return true;
}

#include "report/job_needs.h"

#include <string.h>

#include "base/phrase.h"
#include "report/job_words.h"

bool job_needs_has_barred_host(const struct job *job)
{
        return job_needs_find_since(job) != UINT64_MAX;
}

uint64_t job_needs_find_since(const struct job *job)
{
        uint64_t since_ms = UINT64_MAX;

        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++)
                if (host->is_barred)
                        since_ms = MIN(since_ms, host->barred_since_ms);
        return since_ms;
}

static bool has_same_lack(const struct job_host *a, const struct job_host *b)
{
        return a->is_barred && b->is_barred && strcmp(a->lack, b->lack) == 0;
}

/* Returns the hosts that lack the same as this one. Returns "" if one of them comes earlier in the job's list. */
static const char *list_like_hosts(const struct job *job, const struct job_host *first)
{
        char *names = "";

        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++) {
                if (!has_same_lack(host, first))
                        continue;
                if (host < first)
                        return "";
                phrase_join(&names, ", ", host->name);
        }
        return names;
}

static const char *describe_lack(const struct job *job, const struct job_host *host)
{
        if (host->lack[0] != '\0')
                return phrase(
                        "its file in /etc/default there lacks %s, which %s has. Copy that file, or set the "
                        "variable, if only to nothing",
                        host->lack, host->lack_listed_by);
        return phrase(
                "a deploy on %s has changed the variables of its table. Apply the newest file there. If all hosts "
                "have that file already, run \"%s\"",
                host->lack_listed_by, job_needs_advise_override(job, host));
}

const char *job_needs_describe(const struct job *job)
{
        char *text = "";

        for (const struct job_host *host = job->hosts; host < job->hosts + job->host_count; host++) {
                const char *hosts = list_like_hosts(job, host);

                if (hosts[0] != '\0')
                        phrase_join(&text, ". ",
                                    phrase("%s is skipped on %s: %s", job->name, hosts, describe_lack(job, host)));
        }
        return text;
}

const char *job_needs_advise_override(const struct job *job, const struct job_host *host)
{
        if (host->lack[0] != '\0')
                return phrase("dlockctl job needs --forget=%s %s", host->lack, jobs_quote(job->name));
        return phrase("dlockctl job needs --forget-values %s", jobs_quote(job->name));
}

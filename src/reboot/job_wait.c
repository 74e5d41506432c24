#include "job_wait.h"

#include <string.h>

#include "base/diag.h"
#include "base/os/clock.h"
#include "base/phrase.h"
#include "base/sanitize.h"
#include "report/jobs.h"

/* If a running job is seen twice within this time, both belong to one wait. The checks between can take minutes. */
#define JOBS_GAP_MS UINT64_C(600000)

/* The search for a job that runs on this host. */
struct running {
        const char *host;
        const char *node; /* the jobs of a guest have the name of its node */
        char *job;        /* one that runs here; NULL: none */
};

static void note_job_if_here(const struct job *job, void *data)
{
        struct running *running = data;
        const char *host = job->runs[0].host;

        if (job->runs[0].result == JOB_RUNS && (strcmp(host, running->host) == 0 || strcmp(host, running->node) == 0))
                running->job = phrase("%s", job->name);
}

/* Returns the name of a job that runs on this host, or NULL. */
static const char *find_running_job(const struct this_host *self)
{
        struct running running = { .host = self->name, .node = "" };
        struct dlock_answer answer;

        /* Only a host with the key of a node can have a node of its own. */
        if (self->key_count > 0 && dlock_status(self->dlock, &answer) == 0 && answer.outcome == DLOCK_YES)
                running.node = phrase("%s", answer.status->node);
        (void)jobs_ask(self->dlock, /* name= */ NULL, /* consistent= */ false, note_job_if_here, &running, &answer);
        if (running.job)
                sanitize_text(running.job);
        return running.job;
}

const char *job_wait_check(struct job_wait *wait, const struct this_host *self)
{
        const uint64_t now_ms = clock_boottime_ms();
        const uint64_t patience_ms = self->settings->patience_ms;
        const char *job = find_running_job(self);

        if (!job)
                return NULL;
        if (!wait->has_begun || now_ms - wait->last_seen_ms > MAX(patience_ms, JOBS_GAP_MS))
                *wait = (struct job_wait){ .has_begun = true, .began_ms = now_ms };
        wait->last_seen_ms = now_ms;

        if (now_ms - wait->began_ms >= patience_ms) {
                diag_notice("waits no longer for the job %s: its patience is over", job);
                return NULL;
        }
        return phrase("waits for the job %s, which runs on this host", job);
}

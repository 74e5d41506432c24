/* sentence_due.c - clients are the hosts of a job with a schedule. eve is another user. */
#include <string.h>

#include "sim/due.h"
#include "sim/sentence.h"

static struct due_host *host_of(struct sim *sim, const struct words *words)
{
        return &sim->due->hosts[words->c->number];
}

static bool is_due_every(struct sim *sim, const struct words *words)
{
        due_begin(sim, words->number);
        return true;
}

static bool is_due_until_success(struct sim *sim, const struct words *words)
{
        due_begin(sim, words->number);
        sim->due->until_success = true;
        return true;
}

static bool has_just_become_due(struct sim *sim, const struct words *words)
{
        (void)words;
        return wall_clock(sim, sim->nodes) % sim->due->interval_ms < 100;
}

static bool starts(struct sim *sim, const struct words *words)
{
        due_start(sim, host_of(sim, words), words->n);
        return true;
}

static bool adds(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_ADD);
        return true;
}

static bool locks_table(struct sim *sim, const struct words *words)
{
        due_lock_table(sim, host_of(sim, words), words->n);
        return true;
}

static bool deploys(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_DEPLOY);
        return true;
}

static bool deletes(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_DELETE);
        return true;
}

static bool revives(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_REVIVE);
        return true;
}

static bool pauses(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_PAUSE);
        return true;
}

static bool resumes(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_RESUME);
        return true;
}

static bool records_host(struct sim *sim, const struct words *words)
{
        due_declare(sim, host_of(sim, words), words->n, LOCK_DUE_SET_HOST);
        return true;
}

static bool removes(struct sim *sim, const struct words *words)
{
        due_remove(sim, host_of(sim, words), words->n);
        return true;
}

static bool allows_repeat(struct sim *sim, const struct words *words)
{
        due_allow_repeat(sim, host_of(sim, words), words->n);
        return true;
}

static bool ends(struct sim *sim, const struct words *words)
{
        due_end_run(sim, host_of(sim, words), (uint16_t)(RUN_EXITED + words->number));
        return true;
}

static bool runs(struct sim *sim, const struct words *words)
{
        return host_of(sim, words)->step == STEP_WORKS;
}

static bool is_done(struct sim *sim, const struct words *words)
{
        const struct due_host *host = host_of(sim, words);

        return host->step == STEP_IDLE && strcmp(client_outcomes[host->outcome], words->word) == 0;
}

static bool has_missed(struct sim *sim, const struct words *words)
{
        struct lock_job_view view;

        (void)sim;
        return lock_table_find_job(replica_table(words->n->replica), &due_name, 0, &view) &&
               view.job.runs->missed == words->number;
}

static bool finds_it(struct sim *sim, const struct words *words)
{
        struct lock_job_view view;
        uint64_t late_ms;

        (void)sim;
        if (!lock_table_find_job(replica_table(words->n->replica), &due_name, 0, &view))
                return false;
        late_ms = lock_job_late_age_ms(&view.job.state);
        if (late_ms == 0)
                return strcmp(words->word, "removed") == 0;
        return strcmp(words->word, replica_age_ms(words->n->replica) >= late_ms ? "late" : "well") == 0;
}

static bool wakes(struct sim *sim, const struct words *words)
{
        replica_count_suspend(words->n->replica, words->number);
        node_turn(sim, words->n);
        return true;
}

const struct sentence sentences_due[] = {
        { "the job is due every # ms", DO, is_due_every },
        { "the job is due every # ms until success", DO, is_due_until_success },
        { "the job becomes due", UNTIL, has_just_become_due },
        { "C starts the job at node N", DO, starts },
        { "C adds the job at node N", DO, adds },
        { "C locks the job's table at node N", DO, locks_table },
        { "C deploys the job at node N", DO, deploys },
        { "C deletes the job at node N", DO, deletes },
        { "C revives the job at node N", DO, revives },
        { "C pauses the job at node N", DO, pauses },
        { "C resumes the job at node N", DO, resumes },
        { "C records its host at node N", DO, records_host },
        { "C removes the job at node N", DO, removes },
        { "C allows a repeat at node N", DO, allows_repeat },
        { "C runs the job", UNTIL, runs },
        { "C ends the job with status #", DO, ends },
        { "C is done with the job after W", UNTIL, is_done },
        { "node N knows of # missed due times", UNTIL, has_missed },
        { "node N finds the job W", UNTIL, finds_it },
        { "node N was suspended for # ms", DO, wakes },
        { NULL, DO, NULL },
};

/* sentence_job.c - runs of jobs begin and end, and the table remembers them. */
#include <string.h>

#include "lock/job.h"
#include "sim/sentence.h"

static bool begins(struct sim *sim, const struct words *words, uint64_t period_ms, uint16_t kind)
{
        client_begin_run(sim, words->c, words->n, words->lock, period_ms, kind);
        return asked(sim, words->n);
}

static bool begins_run(struct sim *sim, const struct words *words)
{
        return begins(sim, words, words->c->periods[words->lock], 0);
}

static bool begins_once(struct sim *sim, const struct words *words)
{
        return begins(sim, words, words->number, 0);
}

static bool begins_until_success(struct sim *sim, const struct words *words)
{
        return begins(sim, words, words->number, RUN_EVERY | RUN_UNTIL_SUCCESS);
}

static bool begins_for_word(struct sim *sim, const struct words *words)
{
        return begins(sim, words, LIMIT_PERIOD_MS, RUN_ONCE_FOR | RUN_UNTIL_SUCCESS);
}

static bool ends(struct sim *sim, const struct words *words, uint16_t end)
{
        client_end_run(sim, words->c, words->n, words->lock, end);
        return asked(sim, words->n);
}

static bool ends_in_vain(struct sim *sim, const struct words *words)
{
        return ends(sim, words, RUN_UNUSED);
}

static bool ends_with_status(struct sim *sim, const struct words *words)
{
        return ends(sim, words, (uint16_t)(RUN_EXITED + words->number));
}

/* The word has a letter for each run, newest first: ok, failed, stopped, or no end. */
static bool has_runs(struct sim *sim, const struct words *words)
{
        char letters[LIMIT_JOB_RUNS + 1] = "";
        struct lock_job_view view = { .name = { .size = 0 } };
        struct lock_name after = view.name;

        (void)sim;
        while (lock_table_next_job(replica_table(words->n->replica), &after, 0, &view) &&
               view.name.text[5] != (char)('a' + words->lock))
                after = view.name;
        if (view.name.size == 0 || !lock_table_find_job(replica_table(words->n->replica), &view.name, 0, &view))
                return false;
        for (size_t i = 0; i < view.job.run_count; i++) {
                uint64_t end = view.job.runs[i].end;

                letters[i] = (char)(end == 0 ? 'n' : end == RUN_STOPPED ? 's' : end == RUN_EXITED ? 'o' : 'f');
        }
        return view.name.text[5] == (char)('a' + words->lock) && strcmp(letters, words->word) == 0;
}

const struct sentence sentences_job[] = {
        { "C begins its run with L at node N", DO, begins_run },
        { "C begins L once in # ms at node N", DO, begins_once },
        { "C begins L every # ms until success at node N", DO, begins_until_success },
        { "C begins L for its word at node N", DO, begins_for_word },
        { "C gives L back in vain through node N", DO, ends_in_vain },
        { "C gives L back with status # through node N", DO, ends_with_status },
        { "node N knows the runs W of L", UNTIL, has_runs },
        { NULL, DO, NULL },
};

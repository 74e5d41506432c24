/* A file of "dlockctl job apply". A refusal has one line, and the export of the accepted jobs reads back the same. */
#include <stdlib.h>
#include <string.h>

#include "dlockctl/jobs/crontab.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool condition)
{
        if (!condition)
                abort();
}

static void must_be_equal(const struct job_setup *a, const struct job_setup *b)
{
        must(strcmp(a->name, b->name) == 0 && strcmp(a->user, b->user) == 0 && strcmp(a->line, b->line) == 0);
        must(strcmp(a->calendar.text, b->calendar.text) == 0);
        must(strcmp(job_format_options(&a->options, words_quote), job_format_options(&b->options, words_quote)) == 0);
        must(a->variables.count == b->variables.count);
        for (size_t i = 0; i < a->variables.count; i++)
                must(strcmp(a->variables.all[i], b->variables.all[i]) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        PHRASE_SCOPE;
        struct crontab file = { .rest = phrase("%.*s", (int)size, size > 0 ? (const char *)data : "") }, copy = { 0 };

        for (const char *line; (line = crontab_next_line(&file));) {
                struct job_setup job, again = { 0 };
                const char *problem = crontab_read_line(&file, line, &job);

                must(!problem || (*problem && !strchr(problem, '\n') && !job.name));
                if (!job.name)
                        continue;
                copy.rest = crontab_format(&copy.variables, &job);
                while ((line = crontab_next_line(&copy)))
                        must(!crontab_read_line(&copy, line, &again));
                must(again.name);
                must_be_equal(&job, &again);
        }
        return 0;
}

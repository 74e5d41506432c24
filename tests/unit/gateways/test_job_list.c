/* report/job_list: it outlines jobs as jobs_next judges them, without parsing their runs (ADD-ONS.md O32). */
#include <string.h>

#include "base/cleanup.h"
#include "base/phrase.h"
#include "format/line.h"
#include "report/job_list.h"
#include "unit/suite.h"

static unsigned numbers_parsed;

uint64_t __real_line_read_number(struct line *line);
uint64_t __wrap_line_read_number(struct line *line);

uint64_t __wrap_line_read_number(struct line *line)
{
        numbers_parsed++;
        return __real_line_read_number(line);
}

struct example {
        const char *name, *note;
        unsigned expect_ms; /* its last success was 5,000 ms ago */
        bool is_removed;
        unsigned run_count;
};

static const char *write_job(struct example job)
{
        char *text = phrase("job\t%s\t\t%s\tuntil-success\t6000\t%u\t1000\t0\t0\t0\t0\t0\t0", job.name,
                            job.note ? job.note : "", job.expect_ms);

        phrase_add(&text, "\t\t0\t0\t0\t0\t0\t0\t0\t%d\t0\t\t0\t0\t0\t0\n", job.is_removed);
        for (unsigned token = job.run_count; token > 0; token--)
                phrase_add(&text, "run\t%u\t1000\t5\texited\t0\tweb1\tuid:0\t0\t0\t0\t0\t0\t0\n", token);
        return text;
}

TEST(the_outlines_of_all_pages_agree_with_their_jobs)
{
        static const struct {
                struct example job;
                bool late, is_hidden;
        } cases[] = {
                { { "dlock/alarm/new", "test-1", .run_count = 1 }, .is_hidden = true },
                { { "dlock/alarm/used", "test-1", .run_count = 2 }, .is_hidden = false },
                { { "late", .expect_ms = 1000, .run_count = LIMIT_JOB_RUNS }, .late = true },
                { { "punctual", .expect_ms = 9000, .run_count = 3 }, .late = false },
                { { "removed", .is_removed = true }, .is_hidden = true },
                { { "unwatched", .run_count = 1 }, .late = false },
        };
        _cleanup_(job_list_done) struct job_list list = { 0 };
        struct job job;

        for (size_t i = 0; i < ARRAY_SIZE(cases); i += 2) {
                const char *page = phrase("%s%smore\n", write_job(cases[i].job), write_job(cases[i + 1].job));

                ck_assert_uint_eq(job_list_add_page(&list, page), 2);
        }
        ck_assert_uint_eq(job_list_add_page(&list, ""), 0);
        ck_assert_uint_eq(list.count, ARRAY_SIZE(cases));

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                const struct job_outline *outline = &list.all[i];

                ck_assert(job_list_read(&list, outline, &job));
                ck_assert_str_eq(outline->name, cases[i].job.name);
                ck_assert_str_eq(job.name, outline->name);
                ck_assert_uint_eq(job.run_count, cases[i].job.run_count);
                ck_assert(outline->late == cases[i].late && job.late == cases[i].late);
                ck_assert(outline->is_hidden == cases[i].is_hidden && job.is_hidden == cases[i].is_hidden);
                ck_assert_uint_eq(outline->late_age_ms, job.late_age_ms);
        }
}

static unsigned count_numbers_for_outline(unsigned run_count)
{
        _cleanup_(job_list_done) struct job_list list = { 0 };

        numbers_parsed = 0;
        ck_assert_uint_eq(job_list_add_page(&list, write_job((struct example){ "task", .run_count = run_count })), 1);
        return numbers_parsed;
}

TEST(the_runs_of_a_job_add_nothing_to_what_its_outline_parses)
{
        const unsigned with_one_run = count_numbers_for_outline(1);

        ck_assert_uint_gt(with_one_run, 0);
        ck_assert_uint_eq(count_numbers_for_outline(LIMIT_JOB_RUNS), with_one_run);
}

/* jobs.c - outcome_look() and outcome_ask() ask the node, and the event loop passes its answer to an on_ function.
 * outcome_answer() turns an error of the cluster into one of HTTP. Hidden jobs, such as removed ones, never appear. */
#include "web/api/jobs.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/os/clock.h"
#include "format/line.h"
#include "format/rule.h"
#include "report/job_state.h"
#include "report/json.h"
#include "web/api/job_shown.h"
#include "web/api/merge.h"
#include "web/api/outcome.h"
#include "web/cluster/cluster.h"
#include "web/http/body.h"

/* The most jobs in an answer, at 4 KiB each. It also limits the metrics: Prometheus keeps each name for weeks. */
#define JOBS_MAX 1000

/* --- /v1/jobs --- */

struct query {
        const char *name; /* only this job; NULL: all */
        const char *after;
        uint64_t limit;
        bool only_late, only_paused;
        bool wants_internal; /* also dlock's own jobs */
        bool wants_words;
};

/* If the query is invalid, this answers the request and returns false. */
static bool read_query(struct server_request *request, struct query *ret_query)
{
        static const struct value fields[] = {
                { "after", VALUE_POINTER, VALUE_IN(struct query, after) },
                { "internal", VALUE_FLAG, VALUE_IN(struct query, wants_internal), .expected = "1 or 0" },
                { "late", VALUE_FLAG, VALUE_IN(struct query, only_late), .expected = "1 or 0" },
                { "limit", VALUE_NUMBER, VALUE_IN(struct query, limit), .min = 1, .max = JOBS_MAX },
                { "name", VALUE_POINTER, VALUE_IN(struct query, name) },
                { "paused", VALUE_FLAG, VALUE_IN(struct query, only_paused), .expected = "1 or 0" },
                { "words", VALUE_FLAG, VALUE_IN(struct query, wants_words), .expected = "1 or 0" },
                { 0 },
        };

        *ret_query = (struct query){ .after = "", .limit = JOBS_MAX, .wants_internal = true };
        return query_read(request, fields, ret_query);
}

/* Appends the object as text, and frees it. All jobs together would take several times the memory as objects. */
static void put_json(struct bytes *out, struct json_object *object)
{
        line_put(out, json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE));
        (void)json_object_put(object);
}

static bool is_counted(const struct query *query, const struct job_outline *job)
{
        if (job->is_hidden)
                return false;
        return query->wants_internal || !rule_is_reserved(job->name);
}

static bool is_listed(const struct query *query, const struct job_outline *job)
{
        if (query->only_late && !job->late)
                return false;
        if (query->only_paused && !job->is_paused)
                return false;
        return strcmp(job->name, query->after) > 0;
}

struct page {
        uint64_t size;
        char last_name[LIMIT_LOCK_NAME_BYTES + 1];
        bool has_more;
};

/* A list has only the rows that the dashboard draws as bars. One job has all that "dlockctl jobs JOB" prints. */
static struct json_object *describe_job(const struct job *job, const struct query *query)
{
        struct json_object *object = jobs_json(job);

        if (query->wants_words)
                JSON_ADD(object, { "words", job_shown_json(job, query->name ? SIZE_MAX : LIMIT_JOB_RUNS) });
        return object;
}

static void add_to_page(struct bytes *out, struct page *page, const struct job *job, const struct query *query)
{
        if (page->size > 0)
                line_put(out, ",");
        put_json(out, describe_job(job, query));
        memcpy(page->last_name, job->name, sizeof(page->last_name));
        page->size++;
}

static long find_utc_offset_min(void)
{
        struct tm now = { 0 };

        (void)localtime_r(&(time_t){ (time_t)(clock_wall_ms() / 1000) }, &now);
        return now.tm_gmtoff / 60;
}

static void put_page(struct bytes *out, const struct job_list *list, const struct query *query)
{
        struct page page = { 0 };
        uint64_t count = 0, late_count = 0;
        struct job job;

        line_put(out, "{\"jobs\":[");
        for (size_t i = 0; i < list->count; i++) {
                const struct job_outline *outline = &list->all[i];

                if (!is_counted(query, outline))
                        continue;

                count++;
                if (outline->late)
                        late_count++;
                if (!is_listed(query, outline))
                        continue;

                if (page.size == query->limit)
                        page.has_more = true;
                else if (job_list_read(list, outline, &job))
                        add_to_page(out, &page, &job, query);
        }

        line_put(out, "],\"next\":");
        put_json(out, tool_json_text(page.has_more ? page.last_name : NULL));
        if (query->wants_words)
                line_printf(out, ",\"utc_offset_min\":%ld", find_utc_offset_min());
        line_printf(out, ",\"count\":%" PRIu64 ",\"late_count\":%" PRIu64 "}\n", count, late_count);
}

static void answer_list(struct server_request *request, const struct job_list *list)
{
        _cleanup_(bytes_done) struct bytes out = { 0 };
        struct query query;

        /* jobs_list() has checked the query. Reading it again saves keeping it. */
        (void)read_query(request, &query);
        tzset(); /* the words have local times, and the host may have got another zone since our start */
        put_page(&out, list, &query);
        server_answer(request, 200, "application/json", out.data, out.size);
}

static void on_list(const struct cluster_view *view, void *context)
{
        if (view->last->outcome == DLOCK_YES)
                answer_list(context, view->jobs);
        else
                outcome_answer(context, view->last);
}

static void on_list_of_one(const struct dlock_answer *answer, void *context)
{
        _cleanup_(job_list_done) struct job_list list = { 0 };

        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO) {
                outcome_answer(context, answer);
                return;
        }

        (void)job_list_add_page(&list, answer->data ? answer->data : "");
        answer_list(context, &list);
}

void jobs_list(struct server_request *request)
{
        struct query query;

        if (!read_query(request, &query))
                return;

        if (query.name) {
                const struct dlock_request question = jobs_request(query.name, /* after= */ NULL);

                outcome_ask(request, &question, on_list_of_one);
        } else {
                outcome_look(request, VIEW_JOBS, on_list);
        }
}

/* --- /v1/jobs/NAME --- */

static void on_job(const struct dlock_answer *answer, void *context)
{
        const char *text = answer->data ? answer->data : "";
        struct job job;

        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO)
                outcome_answer(context, answer);
        else if (jobs_next(&text, &job) && !job.is_hidden)
                server_json(context, 200, jobs_json(&job));
        else
                server_problem(context, 404, "not-found", "No run of such a job is known.");
}

void jobs_show(struct server_request *request)
{
        const struct dlock_request question = jobs_request(request->name, /* after= */ NULL);

        outcome_ask(request, &question, on_job);
}

/* --- metrics --- */

/* Prometheus wants the samples of one metric together, so each metric has a buffer. */
struct samples {
        struct bytes late, success, duration;
        size_t job_count;
        bool has_overflowed;
};

static void add_samples(struct samples *samples, const struct job *job)
{
        const struct job_run *ended = job_last_ended(job);

        if (samples->job_count == JOBS_MAX) {
                samples->has_overflowed = true;
                return;
        }

        samples->job_count++;
        merge_put_count(&samples->late, "dlock_job_late", job->name, job->late);
        if (job->succeeded_wall_ms > 0)
                merge_put_seconds(&samples->success, "dlock_job_last_success_timestamp_seconds", job->name,
                                  job->succeeded_wall_ms);
        if (ended && ended->took_ms >= 0)
                merge_put_seconds(&samples->duration, "dlock_job_last_duration_seconds", job->name,
                                  (uint64_t)ended->took_ms);
}

/* If there are too many jobs, they get their metrics in this order. */
enum rank { IS_LATE, CAN_BECOME_LATE, IS_NEVER_LATE };

static enum rank rank_of(const struct job_outline *job)
{
        if (job->late)
                return IS_LATE;
        return job->late_age_ms != 0 ? CAN_BECOME_LATE : IS_NEVER_LATE;
}

static void add_jobs_of_rank(struct samples *samples, const struct job_list *list, enum rank rank)
{
        struct job job;

        for (size_t i = 0; i < list->count && !samples->has_overflowed; i++) {
                const struct job_outline *outline = &list->all[i];

                if (rank_of(outline) == rank && !outline->is_hidden && job_list_read(list, outline, &job))
                        add_samples(samples, &job);
        }
}

void jobs_put_metrics(struct bytes *out, const struct job_list *list, bool is_whole)
{
        struct samples samples = { 0 };

        add_jobs_of_rank(&samples, list, IS_LATE);
        add_jobs_of_rank(&samples, list, CAN_BECOME_LATE);
        add_jobs_of_rank(&samples, list, IS_NEVER_LATE);

        /* Each of these frees its buffer. */
        merge_put_metric(out, "dlock_job_late",
                         "1 if a job with a schedule failed, hangs or missed a run, or --every had no success for 9/8.",
                         &samples.late);
        merge_put_metric(out, "dlock_job_last_success_timestamp_seconds", "When the last successful run ended.",
                         &samples.success);
        merge_put_metric(out, "dlock_job_last_duration_seconds", "How long the last run that has ended took.",
                         &samples.duration);
        merge_put_metric(out, "dlock_jobs_left_out", "1 if some jobs are missing here.", &(struct bytes){ 0 });
        line_printf(out, "dlock_jobs_left_out %d\n", !is_whole || samples.has_overflowed);
}

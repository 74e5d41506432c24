#include "web/api/problems.h"

#include <string.h>
#include <time.h>

#include "base/parse.h"
#include "format/line.h"
#include "format/rule.h"
#include "report/job_words.h"
#include "report/json.h"
#include "report/problems.h"
#include "web/api/merge.h"
#include "web/api/outcome.h"

/* The most problems in an answer. It also limits the metrics: Prometheus keeps each subject for weeks. */
#define PROBLEMS_MAX 1000

/* --- /v1/problems --- */

/* 0: the query is wrong. */
static uint64_t read_limit(const struct server_request *request)
{
        const char *text = server_query(request, "limit");
        uint64_t limit = PROBLEMS_MAX;

        return !text || (parse_u64(text, &limit) && limit <= PROBLEMS_MAX) ? limit : 0;
}

/* Returns false if the query is wrong. */
static bool read_wants_words(const struct server_request *request, bool *ret_wants_words)
{
        const char *text = server_query(request, "words");

        *ret_wants_words = false;
        return !text || parse_bool(text, ret_wants_words);
}

static const char *find_lock_of_service(const struct services *services, const char *name)
{
        for (size_t i = 0; services && i < services->count; i++)
                if (strcmp(services->all[i].name, name) == 0)
                        return services->all[i].lock;
        return NULL;
}

/* Returns the name of the lock or job that the problem is about, or NULL. */
static const char *find_lock(const struct problems *problems, const struct problem *problem)
{
        static const bool is_about_lock[TOPICS] = {
                [TOPIC_JOB] = true,           [TOPIC_JOB_SCHEDULES] = true, [TOPIC_JOB_HOST] = true,
                [TOPIC_JOB_PROCESSES] = true, [TOPIC_JOB_USER] = true,      [TOPIC_LOCK] = true,
                [TOPIC_REBOOTS] = true,
        };

        if (problem->topic == TOPIC_SERVICE)
                return find_lock_of_service(problems->services, problem->subject);
        if (problem->topic == TOPIC_ALARM)
                return phrase(RULE_ALARM "%s", problem->subject);
        return is_about_lock[problem->topic] ? problem->subject : NULL;
}

static void add_words(struct json_object *object, const struct problems *problems)
{
        PHRASE_SCOPE;
        struct json_object *list = json_object_object_get(object, "problems");

        tzset(); /* the host may have got another zone since our start */
        for (size_t i = 0; i < json_object_array_length(list); i++)
                JSON_ADD(json_object_array_get_idx(list, i),
                         JSON_STRING("since", jobs_when(problems->all[i].since_wall_ms)),
                         JSON_TEXT("lock", find_lock(problems, &problems->all[i])));
        /* A member becomes a problem only after LIMIT_AWAY_MS. The tab of a hidden page must show it sooner. */
        JSON_ADD(object, { "missing", tool_json_missing(problems->members ?: &members_none) });
}

static void on_list(const struct cluster_view *view, void *context)
{
        struct json_object *object = problems_json(view->problems, (size_t)read_limit(context));
        bool wants_words;

        if (read_wants_words(context, &wants_words) && wants_words)
                add_words(object, view->problems);
        server_json(context, 200, object);
}

void problems_answer(struct server_request *request)
{
        bool ignored;

        if (read_limit(request) == 0)
                server_problem(request, 400, "bad-query", "limit must be a number from 1 to 1000.");
        else if (!read_wants_words(request, &ignored))
                server_problem(request, 400, "bad-query", "words must be 1 or 0.");
        else
                outcome_look(request, VIEW_PROBLEMS, on_list);
}

/* --- metrics --- */

void problems_put_metrics(struct bytes *out, const struct problems *problems)
{
        struct bytes samples = { 0 };

        line_printf(&samples, "dlock_problems %zu\n", problems->count);
        merge_put_metric(out, "dlock_problems", "How many problems need a person. 0: all is well.", &samples);
        for (size_t i = 0; i < MIN(problems->count, (size_t)PROBLEMS_MAX); i++) {
                const struct problem *problem = &problems->all[i];

                line_printf(&samples, "dlock_problem{kind=\"%s\"", problem_kind_name(problem->kind));
                merge_put_value(&samples, ",subject=", problem->subject);
                line_printf(&samples, ",may_heal=\"%s\"} 1\n", problem->may_heal ? "true" : "false");
        }
        merge_put_metric(out, "dlock_problem", "1 for each of the worst 1000 problems.", &samples);
}

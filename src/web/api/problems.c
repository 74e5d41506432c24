#include "web/api/problems.h"

#include "base/parse.h"
#include "format/line.h"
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

static void on_list(const struct cluster_view *view, void *context)
{
        server_json(context, 200, problems_json(view->problems, (size_t)read_limit(context)));
}

void problems_answer(struct server_request *request)
{
        if (read_limit(request) == 0)
                server_problem(request, 400, "bad-query", "limit must be a number from 1 to 1000.");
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

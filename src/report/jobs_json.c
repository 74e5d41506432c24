#include "report/jobs_json.h"

static struct json_object *add_run(struct json_object *object, const struct job_run *run)
{
        json_object_object_add(object, "token", json_object_new_uint64(run->token));
        json_object_object_add(object, "host", tool_json_text(run->host));
        json_object_object_add(object, "since_wall_ms", json_object_new_uint64(run->since_wall_ms));
        json_object_object_add(object, "took_ms", tool_json_age(run->took_ms));
        json_object_object_add(object, "result", json_object_new_string(job_result_name(run->result)));
        json_object_object_add(object, "status", tool_json_age(run->status));
        return object;
}

struct json_object *jobs_json(const struct job *job)
{
        struct json_object *object = json_object_new_object(), *runs = json_object_new_array();

        for (size_t i = 0; i < job->run_count; i++) {
                struct json_object *run = add_run(json_object_new_object(), &job->runs[i]);

                json_object_object_add(run, "user", json_object_new_string(job->runs[i].user));
                (void)json_object_array_add(runs, run);
        }
        json_object_object_add(object, "job", json_object_new_string(job->name));
        (void)add_run(object, &job->runs[0]);
        json_object_object_add(object, "unit", tool_json_text(job->unit));
        json_object_object_add(object, "late", json_object_new_boolean(job->late));
        json_object_object_add(object, "expect_ms", tool_json_token(job->expect_ms));
        json_object_object_add(object, "succeeded_wall_ms", tool_json_token(job->succeeded_wall_ms));
        json_object_object_add(object, "runs", runs);
        return object;
}

#include "web/api/job_shown.h"

#include "report/job_hosts.h"
#include "report/job_lines.h"
#include "report/job_view.h"
#include "report/json.h"

/* The name would take a request. The page gets the user as data too, and puts the name in the place of the number. */
static const char *keep_number(const char *user, _unused_ const char *host)
{
        return user;
}

static void add_other_user(struct json_object *object, const struct job *job, const struct job_run *run)
{
        if (job_run_is_foreign(job, run))
                JSON_ADD(object, { "by", tool_json_user(run->user, run->host) });
}

struct run_list {
        const struct job *job;
        struct json_object *rows;
        size_t rows_max;
};

static void add_run(const struct job_run_row *row, void *data)
{
        const struct run_list *list = data;

        if (json_object_array_length(list->rows) == list->rows_max)
                return;

        struct json_object *object = JSON_OBJECT(
                JSON_STRING("started", row->started), JSON_STRING("host", row->host), JSON_STRING("took", row->took),
                JSON_STRING("result", row->result), JSON_AGE("took_ms", row->run ? row->run->took_ms : -1),
                JSON_STRING("kind", row->run ? job_result_name(row->run->result) : "missed"));

        if (row->run)
                add_other_user(object, list->job, row->run);
        (void)json_object_array_add(list->rows, object);
}

static struct json_object *list_runs(const struct job *job, size_t rows_max)
{
        struct run_list list = { .job = job, .rows = json_object_new_array(), .rows_max = rows_max };

        job_view_runs(job, keep_number, add_run, &list);
        return list.rows;
}

static struct json_object *list_lines(const struct job *job)
{
        const struct job_lines lines = job_lines_make(job, /* own_command= */ NULL);
        struct json_object *list = json_object_new_array();

        for (const struct job_line *line = lines.all; line < lines.all + lines.count; line++)
                (void)json_object_array_add(
                        list, JSON_OBJECT(JSON_STRING("title", line->title), JSON_STRING("before", line->before),
                                          JSON_STRING("command", line->command), JSON_STRING("after", line->after)));
        return list;
}

struct json_object *job_shown_json(const struct job *job, size_t rows_max)
{
        PHRASE_SCOPE;
        const struct job_row row = job_view_row(job, keep_number);
        struct json_object *object = JSON_OBJECT(
                JSON_STRING("schedule", row.schedule), JSON_STRING("next", row.next), JSON_STRING("hosts", row.hosts),
                JSON_STRING("started", row.started), JSON_STRING("host", row.host), JSON_STRING("took", row.took),
                JSON_STRING("result", row.result), JSON_STRING("mark", job_mark_name(row.mark)),
                JSON_TEXT("timer_hosts", job_hosts_list(job, /* only_timers= */ true)));

        if (job->due.is_paused)
                JSON_ADD(object, JSON_STRING("pause", jobs_describe_pause(job)));
        if (job->run_count > 0)
                add_other_user(object, job, &job->runs[0]);
        return JSON_ADD(object, { "runs", list_runs(job, rows_max) }, { "lines", list_lines(job) });
}

/* list_one.c - prints one job. Its words come from report/job_view.h and report/job_lines.h. */
#include "list_one.h"

#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "report/job_lines.h"
#include "report/job_view.h"
#include "units.h"

enum { COLUMN_RUN = 1, COLUMN_STARTED, COLUMN_ON, COLUMN_TOOK, COLUMN_RESULT };

static void add_run(const struct job_run_row *row, void *table)
{
        table_add(table, (const char *const[]){ row->token, row->started, row->host, row->took, row->result });
        if (!row->run || job_run_has_failed(row->run))
                table_mark_bad(table, COLUMN_RESULT);
}

static void print_runs(const struct job *job)
{
        static const char *const titles[] = { "RUN", "STARTED", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = titles };

        job_view_runs(job, user_text_name, add_run, &table);
        if (table.count == 0)
                tool_say("No run yet.");
        table_print(&table, /* columns= */ 0); /* in any width; this also frees the rows */
}

/* Returns false if this host lacks the job, or only root may read its command. */
static bool read_own_setup(const struct job *job, struct job_setup *ret_setup)
{
        if (!job_has_units(job->name) || units_try_read(job_unit_path(job->name, "service"), ret_setup) != UNITS_READ)
                return false;
        return ret_setup->command_error == 0;
}

void list_one_print(const struct job *job)
{
        struct job_setup own;
        const char *command = read_own_setup(job, &own) ? phrase("as %s on this host: %s", own.user, own.line) : NULL;
        const struct job_lines lines = job_lines_make(job, command);

        print_runs(job);
        for (size_t i = 0; i < lines.count; i++)
                tool_say("%s", job_line_join(&lines.all[i]));
}

void list_one_print_json(const struct job *job)
{
        struct json_object *object = jobs_json(job);
        struct job_setup own;

        if (read_own_setup(job, &own))
                JSON_ADD(object, JSON_STRING("command", own.line), JSON_STRING("command_user", own.user));
        tool_put_json(object);
}

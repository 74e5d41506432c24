/* overview.c - turns each job into the texts of a row, and lays the table out. */
#include "overview.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "dlockctl/table.h"
#include "list_one.h"
#include "report/job_hosts.h"
#include "report/job_tables.h"

/* A longer list is shown as a number. */
#define HOSTS_COLUMN_BYTES 20

struct overview_row {
        const char *name, *schedule, *next, *hosts;
        const char *started, *host, *took, *result; /* of the last run */
        bool is_late;
        bool has_failed;
};

/* --- the cells --- */

static const char *describe_schedule(const struct job *job)
{
        /* expect_ms is the TIME of "run --every". */
        if (job->expect_ms != 0)
                return phrase("every %s", jobs_interval(job->expect_ms));

        return phrase("%s", table_or_dash(job->schedule));
}

static const char *describe_next_run(const struct job *job)
{
        if (job->due.is_paused)
                return "paused";
        if (job->due.may_repeat && job->schedule[0] != '\0')
                return "next start";

        const uint64_t next_wall_ms = jobs_next_wall_ms(job);
        return next_wall_ms != 0 ? jobs_when(next_wall_ms) : "-";
}

/* Returns "web1,web2", or "5 hosts". */
static const char *describe_hosts(const struct job *job)
{
        if (job->host_count == 0)
                return "-";

        char *names = phrase("%s", job->hosts[0].name);
        for (size_t i = 1; i < job->host_count; i++)
                phrase_add(&names, ",%s", job->hosts[i].name);

        if (job->host_count == 1 || strlen(names) <= HOSTS_COLUMN_BYTES)
                return names;
        /* The cluster records no more hosts than this. */
        if (job->host_count == LIMIT_JOB_HOSTS)
                return phrase("%zu+ hosts", job->host_count);
        return phrase("%zu hosts", job->host_count);
}

static const char *describe_result(const struct job *job)
{
        const char *last_result = job->run_count > 0 ? list_describe_result(job, &job->runs[0]) : "no run yet";
        const bool last_result_says_why = job->late_reason == JOB_FAILING && !job->due.is_running;

        if (job->late_reason == JOB_MISSED)
                return phrase("missed %s", jobs_missed(job));
        if (job->late && !last_result_says_why)
                return phrase("%s; late", last_result);
        if (job_table_is_skipped_by_all(job))
                return phrase("%s; runs nowhere", last_result);
        return last_result;
}

static struct overview_row make_row(const struct job *job)
{
        const struct job_run *last = &job->runs[0]; /* it says nothing if the job has never run */
        struct overview_row row = {
                .name = phrase("%s", job->name),
                .schedule = describe_schedule(job),
                .next = describe_next_run(job),
                .hosts = describe_hosts(job),
                .started = "-",
                .host = phrase("%s", table_or_dash(last->host)),
                .took = "-",
                .result = describe_result(job),
                .is_late = job->late,
        };

        if (list_hosts_differ(job))
                row.hosts = phrase("%s differ", row.hosts);
        if (job->run_count > 0) {
                row.started = last->result == JOB_RUNS ? "now" : jobs_when(last->since_wall_ms);
                row.took = jobs_took(last->took_ms);
                row.has_failed = job_run_has_failed(last);
        }

        return row;
}

void overview_add(struct overview *overview, const struct job *job)
{
        ARRAY_RESERVE(overview->rows, overview->capacity, overview->count + 1);
        overview->rows[overview->count++] = make_row(job);

        if (job->schedule[0] != '\0')
                overview->has_schedules = true;
        if (job->host_count > 0)
                overview->has_hosts = true;
}

/* --- the table --- */

/* Adds one row, with the cells that the table has titles for. */
typedef void add_cells(struct table *table, const struct overview_row *row);

static void add_row(struct table *table, const struct overview_row *row, add_cells *add)
{
        add(table, row);
        if (row->is_late || row->has_failed)
                table_mark_bad(table, table->state);
}

/* On a narrow terminal, a table never cuts the columns .whole and .state. It leaves out those in .spare, in order. */
static void print_rows(const struct overview *overview, struct table *table, add_cells *add)
{
        for (size_t i = 0; i < overview->count; i++)
                if (overview->rows[i].is_late)
                        add_row(table, &overview->rows[i], add);
        for (size_t i = 0; i < overview->count; i++)
                if (!overview->rows[i].is_late)
                        add_row(table, &overview->rows[i], add);

        table_print(table, table_terminal_columns());
}

static void add_cells_with_schedule(struct table *table, const struct overview_row *row)
{
        table_add(table, (const char *const[]){ row->name, row->schedule, row->next, row->started, row->host, row->took,
                                                row->result, row->hosts });
}

static void print_with_schedules(const struct overview *overview)
{
        enum { JOB = 1, SCHEDULE, NEXT, LAST_RUN, ON, TOOK, RESULT, HOSTS };
        const char *titles[] = { "JOB", "SCHEDULE", "NEXT", "LAST RUN", "ON", "TOOK", "RESULT", "HOSTS", NULL };
        struct table table = {
                .titles = titles,
                .whole = LAST_RUN,
                .state = RESULT,
                .spare = { TOOK, HOSTS, SCHEDULE, ON, NEXT },
        };

        /* Only a terminal gets HOSTS, because scripts rely on the columns. */
        if (!overview->has_hosts || !isatty(STDOUT_FILENO))
                titles[HOSTS - 1] = NULL;

        print_rows(overview, &table, add_cells_with_schedule);
}

static void add_cells_without_schedule(struct table *table, const struct overview_row *row)
{
        table_add(table, (const char *const[]){ row->name, row->started, row->host, row->took, row->result });
}

static void print_without_schedules(const struct overview *overview)
{
        enum { JOB = 1, LAST_RUN, ON, TOOK, RESULT };
        static const char *const titles[] = { "JOB", "LAST RUN", "ON", "TOOK", "RESULT", NULL };
        struct table table = { .titles = titles, .whole = LAST_RUN, .state = RESULT, .spare = { TOOK, ON } };

        print_rows(overview, &table, add_cells_without_schedule);
}

void overview_print(const struct overview *overview)
{
        if (overview->count == 0)
                return;

        if (overview->has_schedules)
                print_with_schedules(overview);
        else
                print_without_schedules(overview);
}

void overview_done(struct overview *overview)
{
        free(overview->rows);
}

/* overview.c - lays the table out. The texts of its rows come from report/job_view.h. */
#include "overview.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "report/job_view.h"

struct overview_row {
        struct job_row cells;
        bool is_late;
};

void overview_add(struct overview *overview, const struct job *job)
{
        ARRAY_RESERVE(overview->rows, overview->capacity, overview->count + 1);
        overview->rows[overview->count++] =
                (struct overview_row){ .cells = job_view_row(job, user_text_name), .is_late = job->late };

        if (job->schedule[0] != '\0')
                overview->has_schedules = true;
        if (job->host_count > 0)
                overview->has_hosts = true;
}

/* --- the table --- */

/* Adds one row, with the cells that the table has titles for. */
typedef void add_cells(struct table *table, const struct job_row *row);

static void add_row(struct table *table, const struct job_row *row, add_cells *add)
{
        add(table, row);
        if (row->mark == JOB_MARK_LATE || row->mark == JOB_MARK_FAILED)
                table_mark_bad(table, table->state);
}

/* On a narrow terminal, a table never cuts the columns .whole and .state. It leaves out those in .spare, in order. */
static void print_rows(const struct overview *overview, struct table *table, add_cells *add)
{
        for (size_t i = 0; i < overview->count; i++)
                if (overview->rows[i].is_late)
                        add_row(table, &overview->rows[i].cells, add);
        for (size_t i = 0; i < overview->count; i++)
                if (!overview->rows[i].is_late)
                        add_row(table, &overview->rows[i].cells, add);

        table_print(table, table_terminal_columns());
}

static void add_cells_with_schedule(struct table *table, const struct job_row *row)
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

static void add_cells_without_schedule(struct table *table, const struct job_row *row)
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

/* top_show.c - prints what "dlockctl top" has read: a summary, the problems, the nodes and two tables of locks.
 *
 * "width" and "lines" are the size of the terminal, or 0 if there is no limit, as in a pipe. If top->trouble is set,
 * the cluster has not answered, and the states of the nodes are left out because they are old. */
#include <inttypes.h>
#include <string.h>

#include "dlockctl/color.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "top.h"

#define TABLES 3
/* The lines above all tables, and those that each table needs for its titles and the gap. */
#define HEAD_LINES 2
#define FRAME_LINES 2
#define ROWS_MIN 2
#define TWO_TABLES_LINES (HEAD_LINES + 2 * (FRAME_LINES + ROWS_MIN))
/* A narrower terminal shows only the first columns of a table. */
#define WIDTH_FOR_ALL 76
#define WIDTH_FOR_MOST 48

/* A negative value is not known, and becomes "-". */
static const char *format_number(double value)
{
        if (value < 0)
                return "-";
        return phrase("%.*f", value < 10 ? 1 : 0, value);
}

static bool has_answer(const struct top *top)
{
        return top->trouble[0] == '\0';
}

/* A wide terminal also gets the leader's host, unless that has the same name. */
static void print_leader(const struct top *top, int width)
{
        tool_print(stdout, top->leader);
        if (width < WIDTH_FOR_ALL)
                return;
        for (size_t i = 0; i < top->nodes.count; i++) {
                const struct top_node *node = &top->nodes.all[i];
                const bool has_other_host_name = node->host_name[0] != '\0' && strcmp(node->host_name, node->name) != 0;

                if (strcmp(node->name, top->leader) == 0 && has_other_host_name)
                        tool_print(stdout, phrase(" on %s", node->host_name));
        }
}

static void print_summary(const struct top *top, int width)
{
        if (!has_answer(top)) {
                color_print_bad("no answer: ");
                tool_print(stdout, top->trouble);
        } else if (top->leader[0] == '\0') {
                color_print_bad("no majority: no lock can be acquired or released now");
        } else {
                print_leader(top, width);
                (void)printf(" leads in term %" PRIu64 ", %" PRIu64 " lock%s, %s changes/s", top->term, top->lock_count,
                             top->lock_count == 1 ? "" : "s", format_number(top->changes));
        }
        if (!top->locks.has_read_all && top->locks.holds_read > 0)
                (void)printf(", %" PRIu64 " read so far", top->locks.holds_read);
        (void)printf("\n");
}

/* One line says how many there are, and a table has the worst ones. Returns the number of lines after the first. */
static int print_problems(const struct problems *problems, int width, size_t rows_max)
{
        /* A narrow terminal leaves out the second column. */
        struct table table = { .titles = (const char *const[]){ "PROBLEM", "TRY", NULL }, .spare = { 2 } };
        size_t count = problems ? problems->count : 0, shown = MIN(count, rows_max);

        if (count > 0)
                color_print_bad(phrase("%zu problem%s: dlockctl status --problems", count, count == 1 ? "" : "s"));
        (void)printf("%s\n", problems && count == 0 ? "No problems." : "");
        for (size_t i = 0; i < shown; i++)
                table_add(&table, (const char *const[]){ problems->all[i].sentence, problems->all[i].command });
        table_print(&table, width);
        if (shown == 0)
                return 0;
        (void)printf("\n");
        return (int)shown + FRAME_LINES;
}

/* Returns the median and the 99th percentile, such as "0.25/2.5". */
static const char *format_times(const struct top_times *times)
{
        return times->median_ms >= 0 ? phrase("%g/%g", times->median_ms, times->p99_ms) : "-";
}

static void print_hidden_count(const struct top *top, int width, size_t shown)
{
        char *line = phrase("%zu more nodes are not shown", top->nodes.count - shown);
        size_t lost = 0;

        for (size_t i = shown; i < top->nodes.count; i++)
                if (!top->nodes.all[i].linked && !top->nodes.all[i].away)
                        lost++;
        if (lost > 0 && has_answer(top))
                phrase_add(&line, ", %zu of them without a link", lost);
        (void)printf("%.*s\n", width > 0 ? width : (int)strlen(line), line);
}

/* struct table counts its columns from 1, and NULL ends their titles. */
static void drop_columns_after(const char **titles, int last_column)
{
        titles[last_column] = NULL;
}

enum node_column { NODE = 1, HOST, STATE, BEHIND, ANSWER, REQUESTS, SYNC, COMMIT, HOST_NAME };

static enum node_column choose_last_column(int width)
{
        if (width <= 0)
                return HOST_NAME;
        if (width >= WIDTH_FOR_ALL)
                return COMMIT;
        return width >= WIDTH_FOR_MOST ? ANSWER : STATE;
}

/* A node that was stopped on purpose is "away", and needs no link to the cluster. */
static const char *format_state(const struct top_node *node)
{
        if (node->linked && node->is_absent)
                return "silent";
        return node->linked || node->away ? node->state : "no link";
}

static void add_node_row(struct table *table, const struct top *top, const struct top_node *node, int width)
{
        /* On a terminal, the column HOST has the host's name. In a pipe it has the address, which scripts expect there,
         * and the name follows in a last column. */
        const bool shows_name = width > 0 && node->host_text[0] != '\0';
        const char *const cells[] = {
                node->name,
                table_or_dash(shows_name ? node->host_text : node->host),
                has_answer(top) ? format_state(node) : "-",
                has_answer(top) && node->behind_known ? phrase("%" PRIu64, node->behind) : "-",
                format_number(node->load->answer_ms),
                format_number(node->load->requests),
                format_times(&node->load->sync),
                format_times(&node->load->commit),
                table_or_dash(node->host_text),
        };

        table_add(table, cells);
        if (has_answer(top) && (!node->linked || node->is_absent))
                table_mark_bad(table, STATE);
}

/* If not all nodes fit, the last row says so. */
static void print_nodes(const struct top *top, int width, size_t rows_max)
{
        const char *titles[] = { "NODE",  "HOST",    "STATE",     "BEHIND",    "ANSWER MS",
                                 "REQ/S", "SYNC MS", "COMMIT MS", "HOST NAME", NULL };
        /* A narrow terminal never cuts NODE and STATE. It leaves out the "spare" columns, in this order. */
        struct table table = {
                .titles = titles,
                .whole = NODE,
                .state = STATE,
                .spare = { COMMIT, SYNC, REQUESTS, ANSWER, BEHIND },
        };
        const size_t shown = top->nodes.count <= rows_max ? top->nodes.count : rows_max - 1;

        drop_columns_after(titles, (int)choose_last_column(width));
        for (size_t i = 0; i < shown; i++)
                add_node_row(&table, top, &top->nodes.all[i], width);
        table_print(&table, width);
        if (shown < top->nodes.count)
                print_hidden_count(top, width, shown);
}

static void add_hold_row(struct table *table, const struct top_ranking *ranking, const struct dlock_row *row)
{
        const char *waiting = phrase("%" PRIu32, row->waiting);
        const char *held_for = words_duration(row->held_ms);
        const char *holder = user_text_holder(row);

        if (ranking->by_waiters)
                table_add(table, (const char *const[]){ waiting, row->lock, holder, held_for, row->note });
        else
                table_add(table, (const char *const[]){ held_for, row->lock, holder, waiting, row->note });
}

/* Prints the holds of a ranking, with the number that they are ranked by in front. */
static void print_holds(const struct top_ranking *ranking, int width, size_t rows_max, const char *if_empty)
{
        const char *by_waiters[] = { "WAITING", "LOCK", "HOLDER", "HELD FOR", "NOTE", NULL };
        const char *by_age[] = { "HELD FOR", "LOCK", "HOLDER", "WAITING", "NOTE", NULL };
        const char **titles = ranking->by_waiters ? by_waiters : by_age;
        enum { RANKED_BY = 1, LOCK, HOLDER, OTHER_NUMBER, NOTE };
        /* A narrow terminal never cuts RANKED_BY. It shortens NOTE, and then leaves out the "spare" columns. */
        struct table table = { .titles = titles, .whole = RANKED_BY, .prose = NOTE, .spare = { OTHER_NUMBER, NOTE } };

        (void)printf("\n");
        if (width > 0 && width < WIDTH_FOR_MOST)
                drop_columns_after(titles, HOLDER);
        for (size_t i = 0; i < ranking->count && i < rows_max; i++)
                add_hold_row(&table, ranking, &ranking->holds[i]->row);
        if (ranking->count == 0)
                (void)printf("%s\n", if_empty);
        table_print(&table, width);
}

/* How many rows each table may have. They are shown in this order, as far as table_count allows. */
struct layout {
        int table_count;
        size_t node_rows, waited_rows, oldest_rows;
};

/* Each table gets up to half of the remaining rows, and the last gets all the rest. For example, 22 lines hold three
 * frames and 16 rows. Of these, 3 nodes take 3, the locks with waiters up to 6, and the oldest locks at least 7. */
static struct layout divide_lines(const struct top *top, int free_lines)
{
        const int fitting_tables = MAX(free_lines / (FRAME_LINES + ROWS_MIN), 1);
        struct layout layout = { .table_count = MIN(fitting_tables, TABLES) };
        size_t rows_left = (size_t)MAX(free_lines - FRAME_LINES * layout.table_count, 1);

        if (layout.table_count == 1) {
                layout.node_rows = rows_left;
                return layout;
        }
        layout.node_rows = MIN(top->nodes.count, rows_left / 2);
        rows_left -= layout.node_rows;

        if (layout.table_count == 2) {
                layout.waited_rows = rows_left;
                return layout;
        }
        layout.waited_rows = MIN(top->locks.waited.count, rows_left / 2);
        layout.oldest_rows = rows_left - layout.waited_rows;
        return layout;
}

void top_show(const struct top *top, int width, int lines)
{
        PHRASE_SCOPE; /* frees the temporary strings on return */
        const int height = lines > 0 ? lines : INT_MAX;
        /* The problems get up to a third of the lines that two minimal tables would leave. */
        const size_t problem_rows = (size_t)MAX(height - TWO_TABLES_LINES, 0) / 3;

        print_summary(top, width);

        const int problem_lines = print_problems(has_answer(top) ? top->problems : NULL, width, problem_rows);
        const struct layout layout = divide_lines(top, height - HEAD_LINES - problem_lines);
        const char *no_locks =
                top->locks.holds_read > 0 ? "No locks are held, except dlock's own." : "No locks are held.";

        print_nodes(top, width, layout.node_rows);
        if (layout.table_count >= 2)
                print_holds(&top->locks.waited, width, layout.waited_rows, "No client waits for a lock.");
        if (layout.table_count >= 3)
                print_holds(&top->locks.oldest, width, layout.oldest_rows, no_locks);
}

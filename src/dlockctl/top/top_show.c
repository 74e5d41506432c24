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

/* "-": not known. */
static const char *format_number(double value)
{
        if (value < 0)
                return "-";
        return phrase("%.*f", value < 10 ? 1 : 0, value);
}

static void print_leader(const struct top *top, int width)
{
        tool_print(stdout, top->leader);
        for (const struct top_node *node = top->nodes.all; node < top->nodes.all + top->nodes.count; node++)
                if (width >= WIDTH_FOR_ALL && strcmp(node->name, top->leader) == 0 && *node->host_name &&
                    strcmp(node->host_name, node->name) != 0)
                        tool_print(stdout, phrase(" on %s", node->host_name));
}

static void print_summary(const struct top *top, int width)
{
        if (*top->trouble) {
                color_print_bad("no answer: ");
                tool_print(stdout, top->trouble);
        } else if (!*top->leader) {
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
        (void)printf("%s", shown > 0 ? "\n" : "");
        return shown > 0 ? (int)shown + FRAME_LINES : 0;
}

/* "0.25/2.5": the median and 99 %. */
static const char *format_times(const struct top_times *times)
{
        return times->median_ms >= 0 ? phrase("%g/%g", times->median_ms, times->p99_ms) : "-";
}

static void print_hidden_count(const struct top *top, int width, size_t shown)
{
        char *line = phrase("%zu more nodes are not shown", top->nodes.count - shown);
        size_t lost = 0;

        for (size_t i = shown; i < top->nodes.count; i++)
                lost += !top->nodes.all[i].linked && !top->nodes.all[i].away;
        if (lost > 0 && !*top->trouble)
                phrase_add(&line, ", %zu of them without a link", lost);
        (void)printf("%.*s\n", width > 0 ? width : (int)strlen(line), line);
}

/* If not all nodes fit, the last row says so. On a terminal, the column HOST has the host's name. In a pipe it has the
 * address, which scripts expect there, and the name follows in a last column. */
static void print_nodes(const struct top *top, int width, size_t rows_max)
{
        const char *titles[] = { "NODE",  "HOST",    "STATE",     "BEHIND",    "ANSWER MS",
                                 "REQ/S", "SYNC MS", "COMMIT MS", "HOST NAME", NULL };
        enum { NODE = 1, HOST, STATE, BEHIND, ANSWER, REQUESTS, SYNC, COMMIT };
        /* A narrow terminal never cuts NODE and STATE. It leaves out the "spare" columns, in this order. */
        struct table table = { titles, .whole = NODE, .state = STATE,
                               .spare = { COMMIT, SYNC, REQUESTS, ANSWER, BEHIND } };
        size_t shown = top->nodes.count <= rows_max ? top->nodes.count : rows_max - 1;

        /* The enum counts from 1, so titles[X] = NULL makes X the last column. */
        if (width >= WIDTH_FOR_ALL)
                titles[COMMIT] = NULL;
        else if (width > 0)
                titles[width < WIDTH_FOR_MOST ? STATE : ANSWER] = NULL;
        for (size_t i = 0; i < shown; i++) {
                const struct top_node *node = &top->nodes.all[i];
                const char *state = node->linked || node->away ? node->state : "no link";
                const char *host = width > 0 && *node->host_text ? node->host_text : node->host;
                const char *behind = node->behind_known && !*top->trouble ? phrase("%" PRIu64, node->behind) : "-";

                table_add(&table,
                          (const char *const[]){ node->name, table_or_dash(host), *top->trouble ? "-" : state, behind,
                                                 format_number(node->load->answer_ms),
                                                 format_number(node->load->requests), format_times(&node->load->sync),
                                                 format_times(&node->load->commit), table_or_dash(node->host_text) });
                if (!node->linked && !*top->trouble)
                        table_mark_bad(&table, STATE);
        }
        table_print(&table, width);
        if (shown < top->nodes.count)
                print_hidden_count(top, width, shown);
}

/* The holds of a ranking, with the number that they are ranked by in front. */
static void print_holds(const struct top_ranking *ranking, int width, size_t rows_max, const char *if_empty)
{
        const char *titles[] = { ranking->by_waiters ? "WAITING" : "HELD FOR", "LOCK", "HOLDER",
                                 ranking->by_waiters ? "HELD FOR" : "WAITING", "NOTE", NULL };
        enum { RANKED_BY = 1, LOCK, HOLDER, OTHER_NUMBER, NOTE };
        /* A narrow terminal never cuts RANKED_BY. It shortens NOTE, and then leaves out the "spare" columns. */
        struct table table = { .titles = titles, .whole = RANKED_BY, .prose = NOTE, .spare = { OTHER_NUMBER, NOTE } };

        (void)printf("\n");
        if (width > 0 && width < WIDTH_FOR_MOST)
                titles[HOLDER] = NULL;
        for (size_t i = 0; i < ranking->count && i < rows_max; i++) {
                const struct dlock_row *row = &ranking->holds[i]->row;
                const char *waiting = phrase("%" PRIu32, row->waiting), *held = words_duration(row->held_ms);

                table_add(&table,
                          (const char *const[]){ ranking->by_waiters ? waiting : held, row->lock, user_text_holder(row),
                                                 ranking->by_waiters ? held : waiting, row->note });
        }
        if (ranking->count == 0)
                (void)printf("%s\n", if_empty);
        table_print(&table, width);
}

/* Divides the lines of the terminal. The problems get up to a third of the lines that two minimal tables would leave.
 * Then follow as many of the three tables as fit. Each gets up to half of the remaining rows, and the last gets all the
 * rest. */
void top_show(const struct top *top, int width, int lines)
{
        PHRASE_SCOPE;
        const int height = lines > 0 ? lines : INT_MAX;
        const size_t problem_rows = (size_t)MAX(height - TWO_TABLES_LINES, 0) / 3;

        print_summary(top, width);
        const int problem_lines = print_problems(*top->trouble ? NULL : top->problems, width, problem_rows);
        const int free_lines = height - HEAD_LINES - problem_lines;
        const int fitting_tables = MAX(free_lines / (FRAME_LINES + ROWS_MIN), 1);
        const int tables = MIN(fitting_tables, TABLES);
        const size_t all_rows = (size_t)MAX(free_lines - FRAME_LINES * tables, 1);
        const size_t node_rows = MIN(top->nodes.count, tables > 1 ? all_rows / 2 : all_rows);
        const size_t lock_rows = all_rows - node_rows;
        const size_t waited_rows = tables < TABLES ? lock_rows : MIN(top->locks.waited.count, lock_rows / 2);

        print_nodes(top, width, node_rows);
        if (tables > 1)
                print_holds(&top->locks.waited, width, waited_rows, "No client waits for a lock.");
        if (tables == TABLES)
                print_holds(&top->locks.oldest, width, lock_rows - waited_rows,
                            top->locks.holds_read > 0 ? "No locks are held, except dlock's own."
                                                      : "No locks are held.");
}

/* --- for programs --- */

static struct json_object *describe_number(double value)
{
        return value < 0 ? NULL : json_object_new_double(value);
}

static struct json_object *describe_nodes(const struct top *top)
{
        struct json_object *array = json_object_new_array();

        for (size_t i = 0; i < top->nodes.count; i++) {
                const struct top_node *node = &top->nodes.all[i];

                (void)json_object_array_add(
                        array,
                        JSON_OBJECT(JSON_STRING("name", node->name), JSON_TEXT("host", node->host),
                                    JSON_TEXT("host_name", node->host_name), JSON_STRING("state", node->state),
                                    { "behind", node->behind_known ? json_object_new_uint64(node->behind) : NULL },
                                    { "answer_ms", describe_number(node->load->answer_ms) },
                                    { "requests_per_second", describe_number(node->load->requests) },
                                    { "sync_median_ms", describe_number(node->load->sync.median_ms) },
                                    { "sync_p99_ms", describe_number(node->load->sync.p99_ms) },
                                    { "commit_median_ms", describe_number(node->load->commit.median_ms) },
                                    { "commit_p99_ms", describe_number(node->load->commit.p99_ms) }));
        }
        return array;
}

static struct json_object *describe_holds(const struct top_ranking *ranking)
{
        struct json_object *array = json_object_new_array();

        for (size_t i = 0; i < ranking->count; i++)
                (void)json_object_array_add(array, tool_json_row(json_object_new_object(), &ranking->holds[i]->row));
        return array;
}

void top_put_json(const struct top *top)
{
        tool_put_json(JSON_ADD(problems_json(top->problems, SIZE_MAX), JSON_TEXT("leader", top->leader),
                               JSON_NUMBER("term", top->term), JSON_NUMBER("locks", top->lock_count),
                               { "changes_per_second", describe_number(top->changes) },
                               { "nodes", describe_nodes(top) }, { "most_waited", describe_holds(&top->locks.waited) },
                               { "longest_held", describe_holds(&top->locks.oldest) }));
}

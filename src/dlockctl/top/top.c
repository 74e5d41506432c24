/* top.c - the loops of dlockctl top: one redraws the screen every second, and one prints a single result for --once. */
#include "top.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dlockctl/table.h"
#include "top_screen.h"

#define ROUND_MS 1000
#define PICTURE_BYTES 65536
#define NO_SCREEN (-1)

struct options {
        bool once;
};

/* True if the first server has answered all requests of this round. */
static bool main_server_has_answered(const struct top *top)
{
        return top_server_has_answered_all(&top->servers[0]);
}

static bool all_have_answered(const struct top *top)
{
        for (size_t i = 0; i < top->server_count; i++)
                if (!top_server_has_answered_all(&top->servers[i]))
                        return false;
        return true;
}

/* Waits for a server or the terminal, at most until until_ms, and then takes the answers that have arrived. "screen" is
 * the descriptor from top_screen_begin(), or NO_SCREEN. */
static void wait_for_event(struct top *top, int screen, uint64_t until_ms)
{
        struct pollfd ready[TOP_SERVERS_MAX + 1];
        uint64_t now_ms = clock_boottime_ms();
        int timeout = until_ms > now_ms ? (int)(until_ms - now_ms) : 0;

        for (size_t i = 0; i < top->server_count; i++) {
                int left = dlock_get_timeout(top->servers[i].dlock);

                ready[i] = (struct pollfd){ .fd = dlock_get_fd(top->servers[i].dlock), .events = POLLIN };
                if (left >= 0 && left < timeout)
                        timeout = left;
        }
        ready[top->server_count] = (struct pollfd){ .fd = screen, .events = POLLIN };
        (void)poll(ready, (nfds_t)top->server_count + 1, timeout);
        top_hear(top);
}

/* --- one result --- */

static void run_round(struct top *top)
{
        top_ask(top);
        while (!all_have_answered(top))
                wait_for_event(top, NO_SCREEN, clock_boottime_ms() + ROUND_MS);
}

static int show_once(struct top *top)
{
        /* The first two rounds find the nodes, and the server that reaches each of them. */
        run_round(top);
        run_round(top);
        /* A rate is the difference between two rounds, so two more follow, a second apart. */
        const uint64_t next_round_at_ms = clock_boottime_ms() + ROUND_MS;
        run_round(top);
        while (clock_boottime_ms() < next_round_at_ms)
                wait_for_event(top, NO_SCREEN, next_round_at_ms);
        run_round(top);
        assert(top->round == TOP_ROUNDS_ONCE); /* only that round reads the locks */

        if (top->trouble[0] != '\0')
                return tool_fail(EXIT_UNKNOWN, "%s", top->trouble);
        if (top->tool->json)
                top_put_json(top);
        else
                top_show(top, table_terminal_columns(), /* lines= */ 0);
        return EXIT_YES;
}

/* --- the live screen --- */

/* Returns false if the terminal is gone. */
static bool draw(const struct top *top)
{
        top_screen_clear();
        top_show(top, table_terminal_columns(), table_terminal_lines());
        return fflush(stdout) == 0;
}

/* Begins a round, and shows it until the next one is due. Returns false if the program must end.
 *
 * The round is drawn as soon as the main server has answered, so that another node that hangs does not freeze the
 * screen. It is drawn again when the terminal asks for that, as after a change of size. */
static bool show_round(struct top *top, int screen)
{
        uint64_t now_ms = clock_boottime_ms();
        const uint64_t end_ms = now_ms + ROUND_MS;
        bool is_drawn = false;

        top_ask(top);
        while (now_ms < end_ms || !main_server_has_answered(top)) {
                wait_for_event(top, screen, now_ms < end_ms ? end_ms : now_ms + ROUND_MS);

                const enum top_event event = top_screen_hear();
                const bool has_news = !is_drawn && main_server_has_answered(top);

                if (event == TOP_END)
                        return false;
                if (has_news || event == TOP_REDRAW) {
                        if (!draw(top))
                                return false;
                }
                if (has_news)
                        is_drawn = true;
                now_ms = clock_boottime_ms();
        }
        return true;
}

static int show_always(struct top *top)
{
        /* One write for each picture. */
        (void)setvbuf(stdout, NULL, _IOFBF, PICTURE_BYTES);
        const int screen = top_screen_begin();
        bool goes_on = screen >= 0;

        while (goes_on)
                goes_on = show_round(top, screen);
        top_screen_end();
        /* If the terminal has gone, the failed output must not be reported as an error at exit. */
        top->tool->reader_gone = ferror(stdout) != 0;
        if (screen < 0)
                return tool_fail(EXIT_USAGE, "cannot use the terminal: %s", strerror(-screen));
        return EXIT_YES;
}

/* --- the command --- */

static bool has_screen(void)
{
        const char *terminal = getenv("TERM");

        return isatty(STDOUT_FILENO) && terminal && terminal[0] != '\0' && strcmp(terminal, "dumb") != 0;
}

static int command_top(struct tool *tool, _unused_ char **operands)
{
        const struct options *options = tool->options;
        struct top top = { .tool = tool, .once = options->once };
        struct dlock_answer answer;

        if (!options->once && tool->json)
                return tool_fail(EXIT_USAGE, "--json prints one object: expected --once");
        if (!options->once && !has_screen())
                return tool_fail(EXIT_USAGE, "standard output is not a terminal with a screen: expected --once");
        /* If no node can be reached, these two end the process with a message, before it takes the terminal. */
        top_open(&top);
        tool_require(tool_request(tool, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, &answer));
        const int code = options->once ? show_once(&top) : show_always(&top);
        top_close(&top);
        return code;
}

static const struct command_option option_table[] = {
        {
                .value = { .name = "once", .kind = VALUE_FLAG, VALUE_IN(struct options, once) },
                .help = "rank all locks, print the result once, and exit",
        },
};

const struct command top_command = {
        .name = "top",
        .operands = "",
        .summary = "Show nodes and busy locks, updated every second",
        .run = command_top,
        COMMAND_OPTIONS(option_table, struct options, .once = false),
        .about = "Shows the problems, the nodes, the locks that most clients wait for, and the\n"
                 "locks that were held for the longest time. It leaves out dlock's own locks.\n"
                 "It refreshes the problems every 5 seconds, and the rest every second. q ends it.\n"
                 "  BEHIND     number of log entries that a node lacks; only the leader knows it\n"
                 "  ANSWER MS  how long the node took to answer\n"
                 "  REQ/S      requests of clients per second\n"
                 "  SYNC MS    time to write to the disk: median/99th percentile\n"
                 "  COMMIT MS  time from a change to its answer; only the leader knows it\n"
                 "The last four cover the last second. They are shown for the nodes of this host\n"
                 "and of --server. If there are many locks, each refresh reads only some of them.\n",
        .notes = "--json, with --once: leader, term, locks, changes_per_second, nodes (name, host,\n"
                 "state, behind, answer_ms, requests_per_second, sync_median_ms, sync_p99_ms,\n"
                 "commit_median_ms, commit_p99_ms), most_waited and longest_held (as of list),\n"
                 "problems and their count (as of status --problems).\n",
};

/* top.c - the loops of dlockctl top: one redraws the screen every second, and one prints a single result for --once. */
#include "top.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dlockctl/table.h"

#define ROUND_MS 1000
#define PICTURE_BYTES 65536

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
 * the descriptor from top_screen_begin, or -1. */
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

static void run_round(struct top *top)
{
        top_ask(top);
        while (!all_have_answered(top))
                wait_for_event(top, -1, clock_boottime_ms() + ROUND_MS);
}

/* Runs exactly TOP_ROUNDS_ONCE rounds, because top_poll.c reads the locks in that round. */
static int show_once(struct top *top)
{
        /* The first two rounds find the nodes, and the server that reaches each of them. */
        run_round(top);
        run_round(top);
        /* A rate is the difference between two rounds, so two more follow, a second apart. */
        const uint64_t next_round_at_ms = clock_boottime_ms() + ROUND_MS;
        run_round(top);
        while (clock_boottime_ms() < next_round_at_ms)
                wait_for_event(top, -1, next_round_at_ms);
        run_round(top);
        if (*top->trouble)
                return tool_fail(EXIT_UNKNOWN, "%s", top->trouble);
        if (top->tool->json)
                top_put_json(top);
        else
                top_show(top, table_terminal_columns(), 0);
        return EXIT_YES;
}

static bool draw(const struct top *top)
{
        top_screen_clear();
        top_show(top, table_terminal_columns(), table_terminal_lines());
        return fflush(stdout) == 0;
}

/* Draws each round once, as soon as the main server has answered. So another node that hangs does not freeze the
 * screen. It also draws when the terminal asks for it, as after a change of size. */
static void run_screen(struct top *top, int screen)
{
        uint64_t next_round_at_ms = 0;
        bool is_round_drawn = true;

        for (;;) {
                uint64_t now_ms = clock_boottime_ms();

                if (now_ms >= next_round_at_ms && main_server_has_answered(top)) {
                        next_round_at_ms = now_ms + ROUND_MS;
                        top_ask(top);
                        is_round_drawn = false;
                }
                wait_for_event(top, screen, next_round_at_ms > now_ms ? next_round_at_ms : now_ms + ROUND_MS);
                const enum top_event event = top_screen_hear();
                if (event == TOP_END)
                        return;
                const bool has_new_round = !is_round_drawn && main_server_has_answered(top);
                is_round_drawn |= has_new_round;
                if ((has_new_round || event == TOP_REDRAW) && !draw(top))
                        return;
        }
}

static int show_always(struct top *top)
{
        /* One write for each picture. */
        (void)setvbuf(stdout, NULL, _IOFBF, PICTURE_BYTES);
        const int screen = top_screen_begin();
        if (screen >= 0)
                run_screen(top, screen);
        top_screen_end();
        /* If the terminal has gone, the failed output must not be reported as an error at exit. */
        top->tool->reader_gone = ferror(stdout) != 0;
        return screen >= 0 ? EXIT_YES : tool_fail(EXIT_USAGE, "cannot use the terminal: %s", strerror(-screen));
}

static bool has_screen(void)
{
        const char *terminal = getenv("TERM");

        return isatty(STDOUT_FILENO) && terminal && *terminal && strcmp(terminal, "dumb") != 0;
}

static int command_top(struct tool *tool, _unused_ char **operands)
{
        const struct options *options = tool->options;
        struct top top = { .tool = tool, .once = options->once };
        struct dlock_answer answer;

        if (!options->once && (tool->json || !has_screen()))
                return tool_fail(EXIT_USAGE, "%s: expected --once",
                                 tool->json ? "--json prints one object"
                                            : "standard output is not a terminal with a screen");
        top_open(&top);
        tool_require(tool_request(tool, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, &answer));
        const int code = options->once ? show_once(&top) : show_always(&top);
        top_close(&top);
        return code;
}

static const struct command_option option_table[] = {
        OPTION({ "once", VALUE_FLAG, VALUE_IN(struct options, once) },
               .help = "read all locks, print the result once, and exit"),
};

const struct command top_command = {
        COMMAND("top", "", 0, 0, "Show nodes and busy locks, updated every second", command_top),
        COMMAND_OPTIONS(option_table, struct options, 0),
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

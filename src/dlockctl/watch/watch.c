/* watch.c - dlockctl watch: lists the held locks, and then prints each change. watch_exec.c handles --exec. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "dlockctl/options.h"
#include "watch.h"

static void print_change(const struct dlock_change *change)
{
        PHRASE_SCOPE;
        char mode[24];

        (void)printf("%10" PRIu64 "  %s  %-9s ", change->index, words_time(change->wall_ms),
                     dlock_change_name(change->kind));
        tool_print_column(change->lock, 32);
        tool_say("  %s  token %" PRIu64 "%s%s%s", change->owner, change->token, tool_mode(change->slots, mode),
                 *change->note ? "  " : "", change->note);
}

/* follow() calls this for each change. Returns true if it counts for --count. */
static bool report_change(const struct tool *tool, const struct dlock_change *change, _unused_ void *state)
{
        if (tool->json)
                tool_put_json(tool_json_change(change));
        else if (change->kind == DLOCK_CHANGE_COMPLETE)
                (void)printf("(all locks held at entry %" PRIu64 "; changes follow)\n", change->index);
        else if (change->kind == DLOCK_CHANGE_ANEW)
                (void)printf("(some changes are lost: the locks that are held now follow)\n");
        else
                print_change(change);
        return IS_REAL_CHANGE(change);
}

static int command_watch(struct tool *tool, char **operands)
{
        const struct watch_options *options = tool->options;

        if (options->exec)
                return watch_exec(tool, operands[0]);
        if (options->state)
                return tool_fail(EXIT_USAGE, "--state works only with --exec");
        tool_leave_directory();
        return follow(tool, &(struct follow){ .limits = options->limits, .lock = operands[0], .tell = report_change });
}

/* The unit dlock-watch@ runs this command with --state, and takes PREFIX= and COMMAND= from a file in
 * /etc/dlock/watch.d. If somebody ends such a line with a comment, systemd takes the comment as a part of the value.
 * After a closing quote, systemd also drops the space before "#". This warns of such a comment. */
static int check_line(struct command_line *line)
{
        const struct watch_options *options = line->options;
        const char *prefix = line->count > 0 ? line->operands[0] : "", *exec = options->exec ?: "";
        /* These match "#note", then "db #note" or "db/#note", and then "db# note". None matches "db#5". */
        const bool prefix_has_comment = *prefix == '#' || fnmatch("*[[:blank:]/]#*", prefix, 0) == 0 ||
                                        fnmatch("*#[[:blank:]]*", prefix, 0) == 0;
        /* This matches "reload# note". The shell itself understands "reload # note", "## note" and "$# ". */
        const bool exec_has_comment = fnmatch("*[![:space:]$#]#[[:blank:]]*", exec, 0) == 0;
        /* A prefix such as "issue #5" may be meant, so it gets only the warning. Further operands cannot be meant,
         * because the command takes only one. */
        const bool is_surely_comment = prefix_has_comment && (line->count > 1 || strstr(prefix, "# "));
        /* A person may give --state too. Only the unit, which sets COMMAND, is refused for a comment. */
        const bool is_run_by_unit = options->state && getenv("COMMAND");

        if (options->state && (prefix_has_comment || exec_has_comment))
                tool_warn("\"%s\" seems to end with a comment: in /etc/dlock/watch.d, a comment needs its own line",
                          prefix_has_comment ? prefix : exec);
        if (is_run_by_unit && is_surely_comment)
                return EXIT_USAGE;
        if (options->exec && line->count > 1)
                return tool_fail(EXIT_USAGE,
                                 "too many arguments for watch: expected quotes around the command of "
                                 "--exec and its arguments");
        return OPTIONS_GO_ON;
}

#define IN(member) VALUE_IN(struct watch_options, member)
static const struct command_option option_table[] = {
        OPTION({ "after", VALUE_NUMBER, IN(limits.after_index), AFTER_RANGE }, "INDEX",
               "print only changes after this index: the number before a line, or \"after\" of --json"),
        OPTION({ "count", VALUE_NUMBER, IN(limits.count), COUNT_RANGE }, "N", "exit after N changes"),
        OPTION({ "for", VALUE_DURATION, IN(limits.for_ms), FOR_RANGE }, "TIME", "exit after TIME (up to 366d)"),
        OPTION({ "exec", VALUE_POINTER, IN(exec), .expected = "a shell command" }, "COMMAND",
               "instead of printing, run this shell command for each change, one at a time. Its "
               "environment has DLOCK_CHANGE, DLOCK_NAME, DLOCK_OWNER, DLOCK_TOKEN, DLOCK_HOST, DLOCK_NOTE and"
               " others: see dlockctl(1)",
               .complete = complete_program),
        OPTION({ "state", VALUE_POINTER, IN(state), .expected = "the path of a file" }, "FILE",
               "with --exec: remember in FILE which changes are done, and continue after them at the next start",
               .complete = complete_files),
};

const struct command watch_command = {
        COMMAND("watch", "[PREFIX]", 0, 1, "Report changes of locks as they happen", command_watch, .opens = true,
                .complete = { complete_locks }, .check = check_line, .keeps_sigpipe = true, .has_paths = true),
        COMMAND_OPTIONS(option_table, struct watch_options, .limits.for_ms = -1),
        .about = "Prints the locks that are held, then a line for each change: granted, released,\n"
                 "expired (the lease has run out), closed (the client ended its session) or\n"
                 "broken. It reports each change once, in log order, across server failures. If\n"
                 "it missed changes, it says so and lists the locks again. Reports can lag.\n",
        .notes = "SIGINT, SIGTERM and a closed pipe end it with exit status 0. If no server\n"
                 "answers, it keeps trying. It exits with 3 or 4 if none answers at the start\n"
                 "or at the end of --for. It exits with 1 if a command of --exec has failed.\n"
                 "--json: kind (held, complete, granted, released, expired, closed, broken, freed,\n"
                 "anew), lock, owner, token, slots, session, ttl_ms, host, host_verified, unit,\n"
                 "pid, note, index, wall_ms, after, in one object per line. The kind \"anew\" means\n"
                 "that changes were missed, and a new list of the held locks follows.\n",
};

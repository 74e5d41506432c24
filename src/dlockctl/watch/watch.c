/* watch.c - dlockctl watch: lists the held locks, and then prints each change. watch_exec.c handles --exec.
 *
 * The parser fills struct watch_options by option_table, and calls check_line() and then command_watch(). follow()
 * has the loop that reads the changes from the cluster. */
#include <inttypes.h>

#include "dlockctl/options.h"
#include "watch.h"
#include "watch_unit.h"

#define LOCK_COLUMN_WIDTH 32

static void print_change(const struct dlock_change *change)
{
        PHRASE_SCOPE; /* frees the temporary strings on return */
        char mode[24];

        (void)printf("%10" PRIu64 "  %s  %-9s ", change->index, words_time(change->wall_ms),
                     dlock_change_name(change->kind));
        tool_print_column(change->lock, LOCK_COLUMN_WIDTH);
        tool_say("  %s  token %" PRIu64 "%s%s%s", change->owner, change->token, tool_mode(change->slots, mode),
                 change->note[0] != '\0' ? "  " : "", change->note);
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
        tool_leave_directory(); /* a long watch must not keep a file system busy */
        return follow(tool, &(struct follow){ .limits = options->limits, .lock = operands[0], .tell = report_change });
}

/* Returns OPTIONS_GO_ON, or the exit status after a message. */
static int check_line(struct command_line *line)
{
        const struct watch_options *options = line->options;

        /* The systemd unit dlock-watch@ always gives --state, and its settings are easily mistyped. */
        if (options->state) {
                const int code = watch_unit_check_comments(line, options->exec);

                if (code != OPTIONS_GO_ON)
                        return code;
        }
        if (options->exec && line->count > 1)
                return tool_fail(EXIT_USAGE,
                                 "too many arguments for watch: expected quotes around the command of "
                                 "--exec and its arguments");
        return OPTIONS_GO_ON;
}

static const struct command_option option_table[] = {
        {
                .value = { .name = "after",
                           .kind = VALUE_NUMBER,
                           VALUE_IN(struct watch_options, limits.after_index),
                           AFTER_RANGE },
                .word = "INDEX",
                .help = "print only changes after this index: the number before a line, or \"after\" of --json",
        },
        {
                .value = { .name = "count",
                           .kind = VALUE_NUMBER,
                           VALUE_IN(struct watch_options, limits.count),
                           COUNT_RANGE },
                .word = "N",
                .help = "exit after N changes",
        },
        {
                .value = { .name = "for",
                           .kind = VALUE_DURATION,
                           VALUE_IN(struct watch_options, limits.for_ms),
                           FOR_RANGE },
                .word = "TIME",
                .help = "exit after TIME (up to 366d)",
        },
        {
                .value = { .name = "exec",
                           .kind = VALUE_POINTER,
                           VALUE_IN(struct watch_options, exec),
                           .expected = "a shell command" },
                .word = "COMMAND",
                .help = "instead of printing, run this shell command for each change, one at a time. Its "
                        "environment has DLOCK_CHANGE, DLOCK_NAME, DLOCK_OWNER, DLOCK_TOKEN, DLOCK_HOST, DLOCK_NOTE and"
                        " others: see dlockctl(1)",
                .complete = complete_program,
        },
        {
                .value = { .name = "state",
                           .kind = VALUE_POINTER,
                           VALUE_IN(struct watch_options, state),
                           .expected = "the path of a file" },
                .word = "FILE",
                .help = "with --exec: remember in FILE which changes are done, and continue after them at the next "
                        "start",
                .complete = complete_files,
        },
};

const struct command watch_command = {
        .name = "watch",
        .operands = "[PREFIX]",
        .operands_max = 1,
        .summary = "Report changes of locks as they happen",
        .check = check_line,
        .run = command_watch,
        .complete = { complete_locks },
        .opens = true,         /* tool->dlock is open when command_watch() begins */
        .keeps_sigpipe = true, /* the command of --exec inherits it */
        .has_paths = true,     /* --exec and --state need the working directory */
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

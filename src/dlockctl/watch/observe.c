/* observe.c - the leader among the clients of a lock: its holder, whose note tells its address. */
#include <inttypes.h>

#include "base/os/clock.h"
#include "dlockctl/lease/waiting.h"
#include "dlockctl/user_text.h"
#include "follow.h"

/* The longest wait of one call of the library. */
#define PIECE_MS 3600000
/* After this time, a person is told that there is no leader yet. */
#define SILENT_MS 1000

struct observe_options {
        struct follow_limits limits;
        bool once, note_only, consistent;
};

struct observer {
        const char *lock;
        uint64_t token;                      /* of the leader that was printed; 0: none */
        bool known;                          /* something was printed */
        bool listed;                         /* the last report was of a lock held before the watch began */
};

static void print_leader(const char *lock, const char *owner, const char *host, const char *note, uint64_t token)
{
        tool_print(stdout, lock);
        (void)printf(" is led by ");
        tool_print(stdout, owner);
        if (*host) {
                (void)printf(" on ");
                tool_print(stdout, host);
        }
        (void)printf(", token %" PRIu64, token);
        if (*note) {
                (void)printf(": ");
                tool_print(stdout, note);
        }
        (void)printf("\n");
}

static void print_nobody(const struct tool *tool, const char *lock, const struct dlock_change *change)
{
        const struct observe_options *options = tool->options;

        if (options->note_only) {
                tool_print_line("");
                return;
        }
        tool_print(stdout, lock);
        (void)printf(" has no leader%s%s\n", change->kind < DLOCK_CHANGE_LISTED ? ": " : "", change->kind < DLOCK_CHANGE_LISTED ? dlock_change_name(change->kind) : "");
}

static void put_json(const char *lock, const struct dlock_change *change)
{
        struct dlock_change named = *change;

        named.lock = lock;
        tool_put_json(tool_json_change(&named));
}

/* A list may repeat the known leader. Its end is news only if the list was empty. */
static bool is_news(struct observer *observer, const struct dlock_change *change)
{
        struct observer before = *observer;

        /* Clients that share the lock do not lead. */
        if (change->slots != 0)
                return false;
        observer->listed = change->kind == DLOCK_CHANGE_LISTED;
        if (change->kind == DLOCK_CHANGE_ANEW || (change->kind == DLOCK_CHANGE_COMPLETE && before.listed))
                return false;
        observer->token = observer->listed || change->kind == DLOCK_CHANGE_GRANTED ? change->token : 0;
        observer->known = true;
        /* The same grant is reported again when its note changes. */
        return !before.known || observer->token != before.token || change->kind == DLOCK_CHANGE_GRANTED;
}

static bool tell(const struct tool *tool, const struct dlock_change *change, void *state)
{
        const struct observe_options *options = tool->options;
        struct observer *observer = state;
        char host[USER_TEXT_SIZE];
        bool leads = change->kind == DLOCK_CHANGE_GRANTED || change->kind == DLOCK_CHANGE_LISTED;

        if (!is_news(observer, change))
                return false;
        if (tool->json)
                put_json(observer->lock, change);
        else if (!leads)
                print_nobody(tool, observer->lock, change);
        else if (options->note_only)
                tool_print_line(change->note);
        else
                print_leader(change->lock, change->owner, user_text_host(change->host, change->host_verified, host), change->note, change->token);
        return true;
}

/* --- once --- */

/* How long to wait for a leader: --for, else --timeout. Without both it waits until there is one. */
static uint64_t end_of_wait(const struct tool *tool)
{
        const struct observe_options *options = tool->options;

        if (options->limits.for_ms >= 0)
                return clock_boottime_ms() + (uint64_t)options->limits.for_ms;
        return tool->timeout_ms > 0 ? clock_boottime_ms() + tool->timeout_ms : UINT64_MAX;
}

/* Waits in pieces that the library allows. Without an end, servers may be silent for the default timeout. */
static int wait_for_leader(struct tool *tool, const char *lock, struct dlock_answer *ret_answer)
{
        const struct observe_options *options = tool->options;
        uint32_t patience = DLOCK_TIMEOUT_DEFAULT;
        uint64_t until = end_of_wait(tool), now = clock_boottime_ms();

        if (waiting_is_watched(tool) && until > now + SILENT_MS) {
                if (dlock_observe(tool->dlock, lock, options->consistent, SILENT_MS, ret_answer) < 0)
                        return tool_call_failed(tool);
                if (ret_answer->outcome == DLOCK_YES || ret_answer->outcome == DLOCK_REJECTED)
                        return tool_outcome(ret_answer);
                (void)tool_fail(0, "waiting: %s%s", ret_answer->outcome == DLOCK_NO ? lock : ret_answer->reason, ret_answer->outcome == DLOCK_NO ? " has no leader" : "");
        }
        do {
                now = clock_boottime_ms();
                if (until != UINT64_MAX)
                        patience = until <= now ? 1 : until - now < PIECE_MS ? (uint32_t)(until - now) : PIECE_MS;
                if (dlock_observe(tool->dlock, lock, options->consistent, patience, ret_answer) < 0)
                        return tool_call_failed(tool);
        } while (ret_answer->outcome == DLOCK_NO && clock_boottime_ms() + 200 < until);
        return tool_outcome(ret_answer);
}

static int print_once(const struct tool *tool, const struct dlock_row *row)
{
        const struct observe_options *options = tool->options;
        char host[USER_TEXT_SIZE];

        if (options->note_only && !*row->note)
                return tool_fail(EXIT_NO, "%s has a leader without a note: start it with run --note TEXT", row->lock);
        if (tool->json) {
                tool_put_json(tool_json_row(json_object_new_object(), row));
        } else if (options->note_only) {
                tool_print_line(row->note);
        } else {
                print_leader(row->lock, row->owner, user_text_host(row->host, row->host_verified, host), row->note, row->token);
        }
        return EXIT_YES;
}

static int observe_once(struct tool *tool, const char *lock)
{
        struct dlock_answer answer;
        int code = wait_for_leader(tool, lock, &answer);

        if (code == EXIT_NO)
                return tool_fail(EXIT_NO, "%s has no leader", lock);
        return code ? code : print_once(tool, answer.rows);
}

static int command_observe(struct tool *tool, char **operands)
{
        const struct observe_options *options = tool->options;
        struct observer observer = { .lock = operands[0] };

        if (options->once && (options->limits.count > 0 || options->limits.after_index > 0))
                return tool_fail(EXIT_USAGE, "--once prints one line: expected no --count and no --after");
        if (!options->once && options->consistent)
                return tool_fail(EXIT_USAGE, "--consistent works only with --once");
        return options->once ? observe_once(tool, operands[0]) : follow(tool, &(struct follow){ .limits = options->limits, .lock = operands[0], .exact = true, .tell = tell, .state = &observer });
}

#define IN(member) VALUE_IN(struct observe_options, member)
static const struct command_option option_table[] = {
        OPTION({ "once", VALUE_FLAG, IN(once) },
               .help = "print the current leader and exit; if there is none, wait for one "
                       "(--for or --timeout limits the wait)"),
        OPTION({ "note", VALUE_FLAG, IN(note_only) },
               .help = "print only the note of the leader, such as an address, or an empty line if there is no leader"),
        OPTION({ "consistent", VALUE_FLAG, IN(consistent) },
               .help = "with --once: never give an outdated answer; needs a majority"),
        OPTION({ "count", VALUE_NUMBER, IN(limits.count), COUNT_RANGE }, "N", "exit after N lines"),
        OPTION({ "for", VALUE_DURATION, IN(limits.for_ms), FOR_RANGE }, "TIME", "exit after TIME (up to 366d)"),
        OPTION({ "after", VALUE_NUMBER, IN(limits.after_index), AFTER_RANGE }, "INDEX",
               "print only changes after this index, as for watch"),
};

const struct command observe_command = {
        COMMAND("observe", "NAME", 1, 1, "Follow the holder of a lock, as in a leader election", command_observe, .opens = true,
                .complete = { complete_locks }),
        COMMAND_OPTIONS(option_table, struct observe_options, .limits.for_ms = -1),
        .about = "Your programs can elect a leader with the lock NAME: its holder leads. This\n"
                 "prints that leader and its note, and then every change. The output can lag, so\n"
                 "a resource should check the leader's fencing token.\n"
                 "While several clients share the lock (--shared, --slots), there is no leader.\n",
        .notes = "Exit status of --once: 0 for a leader; 1 if there was none in that time, or if\n"
                 "it has no note for --note; 3 or 4 if no server could tell.\n"
                 "--json: as for watch. The kind \"complete\" means that there is no leader.\n",
};

/* options.c - the command line: options, the command, its options and operands. */
#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/parse.h"
#include "spelling.h"
#include "tool.h"

#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)

/* getopt(3) returns this for an operand. */
#define OPERAND 1

enum { OPTION_CLIENTS = 256, OPTION_SECONDS, OPTION_PREFIX, OPTION_SPREAD, OPTION_FORCE, OPTION_CONSISTENT, OPTION_TOKEN, OPTION_INTO, OPTION_MINE, OPTION_WIDE, OPTION_CHECK, OPTION_MAX_AGE,
       OPTION_NOTE, OPTION_TTL, OPTION_ONCE_PER, OPTION_WAIT, OPTION_REASON, OPTION_NOW, OPTION_KILL_AFTER, OPTION_ON_LOST, OPTION_HOLD_AT_LEAST,
       OPTION_AFTER, OPTION_COUNT, OPTION_FOR, OPTION_ONCE, OPTION_NOTE_ONLY, OPTION_UNIT, OPTION_FINISH, OPTION_LOCK_DELAY, OPTION_SHARED, OPTION_SLOTS, OPTION_ALSO,
       OPTION_EXACT_NAME, OPTION_HOLD_FOR, OPTION_USES, OPTION_WITNESS, OPTION_GUEST, OPTION_PRINT, OPTION_KEYS, OPTION_LIST, OPTION_CANCEL, OPTION_EXEC,
       OPTION_STATE, OPTION_DRY_RUN };

#define ACQUIRES (COMMAND_LOCK | COMMAND_RUN | COMMAND_HOLD)
#define FOLLOWS (COMMAND_WATCH | COMMAND_OBSERVE)

static const struct known_option {
        const char *name;                    /* NULL: it has only its letter */
        int has_value, value;                /* value: its letter, or a number of the enum */
        unsigned commands;                   /* that have it; 0: all, and it may stand before the command */
} known_options[] = {
        { "server", required_argument, 's', 0 },
        { "client", required_argument, 'c', 0 },
        { "timeout", required_argument, 't', 0 },
        { "json", no_argument, 'j', 0 },
        { "help", no_argument, 'h', 0 },
        { "version", no_argument, 'V', 0 },
        { "wait", optional_argument, OPTION_WAIT, ACQUIRES },
        { NULL, required_argument, 'w', ACQUIRES },
        { "try", no_argument, 'n', ACQUIRES },
        { "exclusive", no_argument, 'x', ACQUIRES },
        { "shared", no_argument, OPTION_SHARED, ACQUIRES },
        { "slots", required_argument, OPTION_SLOTS, ACQUIRES },
        { "lock-delay", required_argument, OPTION_LOCK_DELAY, ACQUIRES },
        { "note", required_argument, OPTION_NOTE, ACQUIRES },
        { "exact-name", no_argument, OPTION_EXACT_NAME, ACQUIRES },
        { "quiet", no_argument, 'q', ACQUIRES | COMMAND_INVITE | COMMAND_JOIN },
        { "hold-for", required_argument, OPTION_HOLD_FOR, COMMAND_LOCK },
        { "ttl", required_argument, OPTION_TTL, ACQUIRES | COMMAND_RENEW },
        { "once-per", required_argument, OPTION_ONCE_PER, COMMAND_LOCK | COMMAND_RUN },
        { "also", required_argument, OPTION_ALSO, COMMAND_RUN | COMMAND_HOLD },
        { "kill-after", required_argument, OPTION_KILL_AFTER, COMMAND_RUN | COMMAND_HOLD },
        { "hold-at-least", required_argument, OPTION_HOLD_AT_LEAST, COMMAND_RUN },
        { "on-lost", required_argument, OPTION_ON_LOST, COMMAND_RUN },
        { "conflict-exit-code", required_argument, 'E', COMMAND_RUN },
        { "unit", required_argument, OPTION_UNIT, COMMAND_HOLD },
        { "finish", no_argument, OPTION_FINISH, COMMAND_HOLD },
        { "token", required_argument, OPTION_TOKEN, COMMAND_UNLOCK | COMMAND_CHECK | COMMAND_FENCE | COMMAND_BREAK },
        { "consistent", no_argument, OPTION_CONSISTENT, COMMAND_CHECK | COMMAND_SHOW | COMMAND_OBSERVE },
        { "mine", no_argument, OPTION_MINE, COMMAND_CHECK },
        { "wide", no_argument, OPTION_WIDE, COMMAND_LIST },
        { "check", no_argument, OPTION_CHECK, COMMAND_STATUS },
        { "max-age", required_argument, OPTION_MAX_AGE, COMMAND_CHECK },
        { "after", required_argument, OPTION_AFTER, FOLLOWS },
        { "count", required_argument, OPTION_COUNT, FOLLOWS },
        { "for", required_argument, OPTION_FOR, FOLLOWS | COMMAND_INVITE },
        { "exec", required_argument, OPTION_EXEC, COMMAND_WATCH },
        { "state", required_argument, OPTION_STATE, COMMAND_WATCH },
        { "uses", required_argument, OPTION_USES, COMMAND_INVITE },
        { "witness", no_argument, OPTION_WITNESS, COMMAND_INVITE },
        { "guest", no_argument, OPTION_GUEST, COMMAND_INVITE },
        { "list", no_argument, OPTION_LIST, COMMAND_INVITE },
        { "cancel", required_argument, OPTION_CANCEL, COMMAND_INVITE },
        { "print", no_argument, OPTION_PRINT, COMMAND_JOIN },
        { "dry-run", no_argument, OPTION_DRY_RUN, COMMAND_REMOVE },
        { "keys", no_argument, OPTION_KEYS, COMMAND_MEMBERS },
        { "once", no_argument, OPTION_ONCE, COMMAND_OBSERVE | COMMAND_TOP },
        { "note", no_argument, OPTION_NOTE_ONLY, COMMAND_OBSERVE },
        { "into", required_argument, OPTION_INTO, COMMAND_FENCE },
        { "reason", required_argument, OPTION_REASON, COMMAND_BREAK | COMMAND_EVICT | COMMAND_RESET_PERIOD },
        { "now", no_argument, OPTION_NOW, COMMAND_BREAK },
        { "force", no_argument, OPTION_FORCE, COMMAND_BACKUP },
        { "clients", required_argument, OPTION_CLIENTS, COMMAND_BENCH },
        { "seconds", required_argument, OPTION_SECONDS, COMMAND_BENCH },
        { "prefix", required_argument, OPTION_PREFIX, COMMAND_BENCH },
        { "spread", no_argument, OPTION_SPREAD, COMMAND_BENCH },
};

#define KNOWN_COUNT (sizeof(known_options) / sizeof(known_options[0]))

/* Reads the words of a command line in their order. */
struct reader {
        struct tool *tool;
        const struct command *commands;
        int argc;
        char **argv;                         /* argv[optind] is the next word */
        bool only_operands;                  /* no option follows */
        /* The options of this command, in the form that getopt_long(3) takes. */
        struct option options[KNOWN_COUNT + 1];
        char letters[2 * KNOWN_COUNT + 3];
};

/* --- help --- */

const char options_help[] =
        "Options of all commands:\n"
        "  -s, --server ADDRESS[,ADDRESS...]\n"
        "                          servers to try in turn: a socket's path, host:port, or\n"
        "                          local for the sockets in /run/dlock (default:\n"
        "                          $DLOCK_SERVER, else /etc/dlock/client.ini, else local)\n"
        "  -c, --client ID         act as this client; '' gets a new id from the leader\n"
        "                          (default: $DLOCK_CLIENT, else an id kept for you)\n"
        "  -t, --timeout TIME      how long to wait for an answer (default: 10s)\n"
        "  -j, --json              print JSON, one object on a line\n"
        "  -h, --help              show this help, or that of a command\n"
        "  -V, --version           show the version\n"
        "\n"
        "A TIME is a duration such as 500ms, 10s, 5min, 1h30m or 2d.\n"
        "Options may stand before or after a NAME. Put -- before a NAME that begins\n"
        "with a dash.\n";

static const char exit_help[] =
        "\n"
        "Exit status:\n"
        "  0  yes, or done\n"
        "  1  no: held by another client, not yours, or expired; check and show: free\n"
        "  2  wrong usage, or refused\n"
        "  3  unknown: the request may or may not have taken effect\n"
        "  4  no server could be reached, and nothing has changed\n";

static void print_help(const struct command *commands)
{
        (void)printf("Usage: dlockctl [OPTIONS] COMMAND [OPTIONS] [NAME...]\n\n"
                     "Distributed locks for commands, services and scripts on several hosts.\n"
                     "Without a command, dlockctl shows the status.\n");
        for (const struct command *command = commands; command->name; command++) {
                if (command->group)
                        (void)printf("\n%s:\n", command->group);
                (void)printf("  %s %-*s%s\n", command->name, 23 - (int)strlen(command->name), command->operands, command->summary);
        }
        (void)printf("\ndlockctl help COMMAND shows the options of a command.\n\n%s%s", options_help, exit_help);
}

static void print_command_help(const struct command *command)
{
        (void)printf("Usage: dlockctl %s [OPTIONS]%s%s\n\n%s.\n", command->name, *command->operands ? " " : "", command->operands, command->summary);
        if (command->other_name)
                (void)printf("dlockctl %s does the same.\n", command->other_name);
        (void)printf("%s\n%s%s", command->details, options_help, command->kind == COMMAND_RUN ? "" : exit_help);
}

/* command: NULL for the help of dlockctl itself. */
static void print_help_of(const struct command *commands, const struct command *command)
{
        if (command)
                print_command_help(command);
        else
                print_help(commands);
}

/* --- commands --- */

const struct command *options_find_command(const struct command *commands, const char *name)
{
        static struct command renamed;

        for (const struct command *command = commands; command->name; command++) {
                if (strcmp(command->name, name) == 0)
                        return command;
                if (command->other_name && strcmp(command->other_name, name) == 0) {
                        renamed = *command;
                        renamed.name = command->other_name;
                        renamed.other_name = command->name;
                        return &renamed;
                }
        }
        return NULL;
}

/* For an option before the command: the first word behind it that could be one. NULL: there is none. */
static const struct command *command_among(const struct reader *reader)
{
        const struct command *command = NULL;

        for (int i = optind; !command && i < reader->argc; i++)
                command = options_find_command(reader->commands, reader->argv[i]);
        return command;
}

/* Words of other tools, such as etcdctl, consul, redis-cli, terraform and systemctl. Each has a space on both sides. */
static const struct {
        const char *meant;                   /* NULL: dlockctl has no such command, and none that is spelled like it is meant */
        const char *typed;
} words_elsewhere[] = {
        { "backup", " dump export save snapshot " },
        { "break", " force force-release force-unlock forceunlock kill revoke steal " },
        { "history", " audit events log logs " },
        { "invite", " add add-member add-node member-add " },
        { "list", " keys list-locks locks ls ps " },
        { "lock", " acquire take try-lock trylock " },
        { "members", " hosts list-members list-nodes list-peers member-list node nodes peers servers " },
        { "metrics", " stats " },
        { "observe", " elect " },
        { "remove", " force-leave leave member-remove remove-node remove-peer " },
        { "remove (for a node) or unlock (for a lock)", " del delete rm " },
        { "renew", " extend keep-alive keepalive lease refresh " },
        { "run", " exec " },
        { "show", " describe get holder inspect owner queue waiters who " },
        { "status", " cluster endpoint health info leader ping state " },
        { "transfer", " failover move-leader step-down stepdown transfer-leader " },
        { "unlock", " free " },
        { "watch", " monitor tail " },
        { "--version", " version " },
        { "dlockd --restore", " restore " },
        { "dlockd --recover", " recover " },
        { "systemctl start dlock-leader", " bootstrap init start " },
        { NULL, " stop " },
};

static int unknown_command(const struct command *commands, const char *name)
{
        char typed[32], spaced[34];
        struct spelling_guess guess = { .typed = typed };

        (void)snprintf(typed, sizeof(typed), "%s", name);
        for (char *letter = typed; *letter; letter++)
                *letter = (char)(*letter == '_' ? '-' : tolower((unsigned char)*letter));
        (void)snprintf(spaced, sizeof(spaced), " %s ", typed);
        for (const struct command *command = commands; command->name; command++) {
                spelling_compare(&guess, command->name);
                spelling_compare(&guess, command->other_name);
        }
        for (size_t i = 0; i < sizeof(words_elsewhere) / sizeof(words_elsewhere[0]); i++)
                if (strstr(words_elsewhere[i].typed, spaced))
                        guess.word = words_elsewhere[i].meant;
        if (guess.word)
                return tool_fail(EXIT_USAGE, "unknown command %s: did you mean %s?", name, guess.word);
        return tool_fail(EXIT_USAGE, "unknown command %s: dlockctl --help lists the commands", name);
}

/* --- options that are wrong --- */

static bool has_option(const struct command *command, const struct known_option *known)
{
        return known->commands == 0 || (command && (command->kind & known->commands) != 0);
}

/* "--help", or "lock --help" after that command. */
static const char *where_help_is(const struct tool *tool)
{
        static char text[32];

        (void)snprintf(text, sizeof(text), "%s%s--help", tool->command ? tool->command->name : "", tool->command ? " " : "");
        return text;
}

/* typed: with its dashes. */
static int misplaced_option(const struct reader *reader, const struct known_option *known, const char *typed)
{
        char text[256] = "";
        unsigned left = 0;
        size_t used = 0;

        /* One name may be an option of its own for another command. */
        for (size_t i = 0; i < KNOWN_COUNT; i++)
                if (known == &known_options[i] || (known->name && known_options[i].name && strcmp(known->name, known_options[i].name) == 0))
                        left |= known_options[i].commands;
        for (const struct command *command = reader->commands; command->name; command++)
                if (command->kind & left) {
                        left &= ~command->kind;
                        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s", used == 0 ? "" : left != 0 ? ", " : " or ", command->name);
                }
        return tool_fail(EXIT_USAGE, "misplaced option %s: expected after %s", typed, text);
}

/* optopt is its letter; or the value of an option that takes none, but has one after '='. */
static int unknown_letter(const struct reader *reader)
{
        const char typed[] = { '-', (char)optopt, 0 };

        for (size_t i = 0; i < KNOWN_COUNT; i++) {
                const struct known_option *known = &known_options[i];

                if (known->value != optopt)
                        continue;
                if (!has_option(reader->tool->command, known))
                        return misplaced_option(reader, known, typed);
                return tool_fail(EXIT_USAGE, "option --%s takes no value", known->name);
        }
        return tool_fail(EXIT_USAGE, "unknown option %s: dlockctl %s lists the options", typed, where_help_is(reader->tool));
}

static int unknown_name(const struct reader *reader)
{
        const struct tool *tool = reader->tool;
        const struct known_option *elsewhere = NULL;
        const char *word = reader->argv[optind - 1] + 2;
        char typed[32];
        struct spelling_guess guess = { .typed = typed };
        unsigned matches = 0;

        (void)snprintf(typed, sizeof(typed), "%.*s", (int)strcspn(word, "="), word);
        for (size_t i = 0; i < KNOWN_COUNT; i++) {
                const struct known_option *known = &known_options[i];
                bool begins = known->name && strncmp(known->name, typed, strlen(typed)) == 0;

                if (has_option(tool->command, known)) {
                        matches += begins;
                        spelling_compare(&guess, known->name);
                } else if (begins && (!elsewhere || strcmp(known->name, typed) == 0)) {
                        elsewhere = known;
                }
        }
        if (matches > 1)
                return tool_fail(EXIT_USAGE, "ambiguous option --%s: dlockctl %s lists the options", typed, where_help_is(tool));
        if (elsewhere && elsewhere->value == OPTION_FORCE && tool->command && tool->command->kind == COMMAND_UNLOCK)
                return tool_fail(EXIT_USAGE, "unlock has no --force: expected dlockctl break --reason TEXT NAME");
        if (elsewhere && elsewhere->value == OPTION_FORCE && tool->command && tool->command->kind == COMMAND_BREAK)
                return tool_fail(EXIT_USAGE, "break has no --force: did you mean --now?");
        if (elsewhere) {
                (void)snprintf(typed, sizeof(typed), "--%s", elsewhere->name);
                return misplaced_option(reader, elsewhere, typed);
        }
        if (guess.word)
                return tool_fail(EXIT_USAGE, "unknown option --%s: did you mean --%s?", typed, guess.word);
        return tool_fail(EXIT_USAGE, "unknown option --%s: dlockctl %s lists the options", typed, where_help_is(tool));
}

static int lacks_value(const struct reader *reader)
{
        return tool_fail(EXIT_USAGE, "option %s needs a value: dlockctl %s shows which", reader->argv[optind - 1], where_help_is(reader->tool));
}

/* --- values: all return -1, or what to exit with --- */

static int invalid(const char *name, const char *expected)
{
        return tool_fail(EXIT_USAGE, "invalid --%s %s: expected %s", name, *optarg ? optarg : "''", expected);
}

static int take_duration(const struct reader *reader, const char *name, uint64_t min_ms, uint64_t max_ms, const char *expected, uint64_t *ret_ms)
{
        const char *next = reader->argv[optind];
        char both[64];
        uint64_t ms;

        /* A shell makes two words of 5 min. The second must not become the name of a lock. */
        if (next && snprintf(both, sizeof(both), "%s %s", optarg, next) < (int)sizeof(both) && parse_duration_ms(both, &ms))
                return tool_fail(EXIT_USAGE, "--%s %s: expected quotes around a duration with a space, or -- before a lock name such as %s", name, both, next);
        if (!parse_duration_ms(optarg, &ms) || ms < min_ms || ms > max_ms)
                return invalid(name, expected);
        *ret_ms = ms;
        return -1;
}

static int take_number(const char *name, uint64_t max, const char *expected, uint64_t *ret_number)
{
        return tool_parse_token(optarg, ret_number) && *ret_number <= max ? -1 : invalid(name, expected);
}

/* The last one counts. */
static int take_wait(const struct reader *reader, int option)
{
        const char *next = reader->argv[optind];
        struct tool *tool = reader->tool;
        uint64_t ms = option == 'n' ? 0 : DLOCK_WAIT_FOREVER;
        int r = -1;

        if (option != 'n' && optarg)
                r = take_duration(reader, "wait", 0, UINT64_MAX / 2, "a duration such as 500ms, 30s or 2h, or --wait alone to wait without a limit", &ms);
        else if (option != 'n' && next && (strcmp(next, "forever") == 0 || strcmp(next, "infinity") == 0))
                r = tool_fail(EXIT_USAGE, "--wait %s: expected --wait alone to wait without a limit, or --wait -- %s for a lock of that name", next, next);
        else if (option != 'n' && next && parse_duration_ms(next, &ms))
                r = tool_fail(EXIT_USAGE, "--wait %s: expected --wait=%s, or --wait -- %s for a lock of that name", next, next, next);
        tool->wait_ms = ms;
        tool->tries = ms == 0;
        return r;
}

/* Of --slots the last one counts. */
static int take_sharing(struct tool *tool, int option)
{
        uint64_t slots = option == OPTION_SHARED ? DLOCK_SHARED : 1;
        int r = option == OPTION_SLOTS ? take_number("slots", DLOCK_SLOTS_MAX, "a number from 1 to 4096", &slots) : -1;

        if (r < 0 && tool->sharing != 0 && tool->sharing != option)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --exclusive, --shared and --slots");
        tool->sharing = option;
        tool->slots = (uint32_t)slots;
        return r;
}

static int take_exit_code(struct tool *tool)
{
        char *end;
        long code = strtol(optarg, &end, 10);

        if (strspn(optarg, "0123456789") == 0 || *end || strlen(optarg) > 3 || code > 255)
                return invalid("conflict-exit-code", "a number from 0 to 255");
        tool->conflict_code = (int)code;
        return -1;
}

static int take_unit(struct tool *tool)
{
        if (strlen(optarg) < 9 || strcmp(optarg + strlen(optarg) - 8, ".service") != 0 || strchr(optarg, '/'))
                return invalid("unit", "the name of a systemd service, such as app.service");
        tool->unit = optarg;
        return -1;
}

static int take_text(const char *name, const char *expected, const char **ret_text)
{
        if (!*optarg)
                return tool_fail(EXIT_USAGE, "option --%s has an empty value: expected %s", name, expected);
        *ret_text = optarg;
        return -1;
}

static int take_for(const struct reader *reader)
{
        bool invites = reader->tool->command->kind == COMMAND_INVITE;
        uint64_t ms = 0;
        int r;

        if (invites)
                r = take_duration(reader, "for", 1000, LIMIT_INVITE_MS, "a duration from 1s to 30d, such as 2h", &ms);
        else
                r = take_duration(reader, "for", 0, 366 * DAY_MS, "a duration such as 500ms, 10s or 1h, up to 366d", &ms);
        reader->tool->for_ms = (int64_t)ms;
        return r;
}

static int take_role(struct tool *tool, const char *role)
{
        if (tool->role && strcmp(tool->role, role) != 0)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --witness and --guest");
        tool->role = role;
        return -1;
}

static int take_option(struct reader *reader, int option)
{
        struct tool *tool = reader->tool;
        uint64_t ms = 0, number = 0;
        int r = -1;

        switch (option) {
        case 's':
                return take_text("server", "the path of a socket, host:port or local", &tool->servers);
        case 'c':
                tool->client = optarg;
                return -1;
        case 't':
                r = take_duration(reader, "timeout", 1, HOUR_MS, "a duration such as 500ms, 10s or 2min, up to 1h", &ms);
                tool->timeout_ms = (uint32_t)ms;
                return r;
        case 'j':
                tool->json = true;
                return -1;
        case 'h':
                print_help_of(reader->commands, tool->command ? tool->command : command_among(reader));
                return EXIT_YES;
        case 'V':
                (void)printf("dlockctl %s\n", dlock_version());
                return EXIT_YES;
        case OPTION_WAIT:
        case 'w':
        case 'n':
                return take_wait(reader, option);
        case 'x':
        case OPTION_SHARED:
        case OPTION_SLOTS:
                return take_sharing(tool, option);
        case OPTION_LOCK_DELAY:
                r = take_duration(reader, "lock-delay", 0, DLOCK_LOCK_DELAY_MAX, "a duration up to 10min, such as 2s, or 0 for none", &ms);
                tool->lock_delay_ms = (int64_t)ms;
                return r;
        case OPTION_NOTE:
                tool->note = optarg;
                return -1;
        case OPTION_EXACT_NAME:
                tool->exact_name = true;
                return -1;
        case 'q':
                tool->quiet = true;
                return -1;
        case OPTION_HOLD_FOR:
                r = take_number("hold-for", INT_MAX, "the number of a process, such as $$ in a script", &number);
                tool->hold_for = (pid_t)number;
                return r;
        case OPTION_TTL:
                r = take_duration(reader, "ttl", DLOCK_TTL_MIN, DLOCK_TTL_MAX, "a duration from 1s to 24h", &ms);
                tool->ttl_ms = (uint32_t)ms;
                return r;
        case OPTION_ONCE_PER:
                return take_duration(reader, "once-per", DLOCK_PERIOD_MIN, DLOCK_PERIOD_MAX, "a duration from 1s to 366d, such as 50min or 23h", &tool->period_ms);
        case OPTION_ALSO:
                tool_add_lock(tool, optarg);
                return -1;
        case OPTION_KILL_AFTER:
                r = take_duration(reader, "kill-after", 0, DLOCK_TTL_MAX, "a duration such as 500ms, 5s or 1min", &ms);
                tool->kill_after_ms = (int64_t)ms;
                return r;
        case OPTION_HOLD_AT_LEAST:
                return take_duration(reader, "hold-at-least", 0, DLOCK_TTL_MAX, "a duration such as 30s or 5min, up to 24h", &tool->hold_at_least_ms);
        case OPTION_ON_LOST:
                return take_text("on-lost", "term, kill, or a shell command", &tool->on_lost);
        case 'E':
                return take_exit_code(tool);
        case OPTION_UNIT:
                return take_unit(tool);
        case OPTION_FINISH:
                tool->finish = true;
                return -1;
        case OPTION_TOKEN:
                return take_number("token", UINT64_MAX, "a number from 1 to 2^53 - 1, as lock and check print it", &tool->token);
        case OPTION_CONSISTENT:
                tool->consistent = true;
                return -1;
        case OPTION_MINE:
                tool->mine = true;
                return -1;
        case OPTION_WIDE:
                tool->wide = true;
                return -1;
        case OPTION_CHECK:
                tool->check = true;
                return -1;
        case OPTION_MAX_AGE:
                r = take_duration(reader, "max-age", 0, HOUR_MS, "a duration such as 500ms or 10s, up to 1h", &ms);
                tool->max_age_ms = (int64_t)ms;
                return r;
        case OPTION_AFTER:
                return take_number("after", UINT64_MAX, "a number from 1 to 2^53 - 1, as watch prints it", &tool->after_index);
        case OPTION_COUNT:
                return take_number("count", UINT64_MAX, "a number from 1 on", &tool->count);
        case OPTION_FOR:
                return take_for(reader);
        case OPTION_EXEC:
                return take_text("exec", "a shell command", &tool->exec);
        case OPTION_STATE:
                return take_text("state", "the path of a file", &tool->state);
        case OPTION_USES:
                r = take_number("uses", LIMIT_MEMBERS, "a number from 1 to 128", &number);
                tool->uses = (uint32_t)number;
                return r;
        case OPTION_WITNESS:
                return take_role(tool, "witness");
        case OPTION_GUEST:
                return take_role(tool, "guest");
        case OPTION_LIST:
                tool->lists = true;
                return -1;
        case OPTION_CANCEL:
                return take_text("cancel", "the id of a code, as --list shows it, or all", &tool->cancelled);
        case OPTION_PRINT:
                tool->print = true;
                return -1;
        case OPTION_DRY_RUN:
                tool->dry_run = true;
                return -1;
        case OPTION_KEYS:
                tool->keys = true;
                return -1;
        case OPTION_ONCE:
                tool->once = true;
                return -1;
        case OPTION_NOTE_ONLY:
                tool->note_only = true;
                return -1;
        case OPTION_INTO:
                tool->into = optarg;
                return -1;
        case OPTION_REASON:
                return take_text("reason", "why you take the lock away", &tool->reason);
        case OPTION_NOW:
                tool->now = true;
                return -1;
        case OPTION_FORCE:
                tool->force = true;
                return -1;
        case OPTION_CLIENTS:
                tool->clients = optarg;
                return -1;
        case OPTION_SECONDS:
                return take_duration(reader, "seconds", 100, HOUR_MS, "a duration from 100ms to 1h", &tool->seconds_ms);
        case OPTION_PREFIX:
                tool->prefix = optarg;
                return -1;
        case OPTION_SPREAD:
                tool->spread = true;
                return -1;
        case ':':
                return lacks_value(reader);
        default:
                return optopt != 0 ? unknown_letter(reader) : unknown_name(reader);
        }
}

/* --- words --- */

/* Goes on behind the word that was read last, with the options of the command. */
static void go_on(struct reader *reader)
{
        struct option *option = reader->options;
        char *letter = stpcpy(reader->letters, "-:");   /* operands in their place; problems are told here */

        for (size_t i = 0; i < KNOWN_COUNT; i++) {
                const struct known_option *known = &known_options[i];

                if (!has_option(reader->tool->command, known))
                        continue;
                if (known->name)
                        *option++ = (struct option){ known->name, known->has_value, NULL, known->value };
                if (known->value < OPTION_CLIENTS)
                        *letter++ = (char)known->value;
                if (known->value < OPTION_CLIENTS && known->has_value == required_argument)
                        *letter++ = ':';
        }
        *option = (struct option){ 0 };
        *letter = 0;
        reader->only_operands = false;
        reader->argc -= optind - 1;
        reader->argv += optind - 1;
        opterr = 0;
        optind = 0;                          /* getopt begins anew */
}

/* Options that were pasted from a page or a letter may have another dash. */
static bool begins_with_dash(const char *word)
{
        static const char *const dashes[] = { "-", "\u2010", "\u2011", "\u2012", "\u2013", "\u2014", "\u2015", "\u2212" };

        for (size_t i = 0; i < sizeof(dashes) / sizeof(dashes[0]); i++)
                if (strncmp(word, dashes[i], strlen(dashes[i])) == 0)
                        return true;
        return false;
}

/* Reads options up to an operand. NULL: there is none, unless *ret_code, which is -1 before, is what to exit with. */
static char *next_operand(struct reader *reader, int *ret_code)
{
        const struct command *command = reader->tool->command;

        while (!reader->only_operands) {
                int option = getopt_long(reader->argc, reader->argv, reader->letters, reader->options, NULL);

                reader->only_operands = option < 0;
                if (option == OPERAND && begins_with_dash(optarg) && !(command && (command->kind & (COMMAND_BACKUP | COMMAND_JOIN))))
                        *ret_code = tool_fail(EXIT_USAGE, "invalid argument %s: expected '-' in an option, or -- before a name that begins with a dash", optarg);
                else if (option == OPERAND)
                        return optarg;
                else if (option >= 0)
                        *ret_code = take_option(reader, option);
                if (*ret_code >= 0)
                        return NULL;
        }
        return optind < reader->argc ? reader->argv[optind++] : NULL;
}

/* Gathers them at *ret_operands, which is in argv. Returns -1, or what to exit with. */
static int read_operands(struct reader *reader, char ***ret_operands, int *ret_count)
{
        bool runs = (reader->tool->command->kind & (COMMAND_RUN | COMMAND_FENCE)) != 0;
        char **operands = reader->argv, *word;
        int count = 0, code = -1;

        while ((word = next_operand(reader, &code))) {
                operands[count++] = word;
                if (runs && count == 1)
                        go_on(reader);       /* options may follow a lock's name, also one after "--" */
                else if (runs)
                        reader->only_operands = true;        /* what follows a command is its own */
        }
        operands[count] = NULL;
        *ret_operands = operands;
        *ret_count = count;
        return code;
}

static int check_operands(const struct tool *tool, int count)
{
        const struct command *command = tool->command;

        /* Before the operands are counted, because flock(1) takes a shell command after -c. */
        if (tool->client && command->kind == COMMAND_RUN)
                return tool_fail(EXIT_USAGE, "run does not accept --client: each run has a client id of its own; expected sh -c for a shell command");
        if (count >= command->operands_min && count <= command->operands_max)
                return -1;
        if (tool->exec)
                return tool_fail(EXIT_USAGE, "too many arguments for watch: expected quotes around the command of --exec and its arguments");
        return tool_fail(EXIT_USAGE, "%s for %s: expected dlockctl %s [OPTIONS]%s%s", count < command->operands_min ? "missing argument" : "too many arguments", command->name,
                         command->name, *command->operands ? " " : "", command->operands);
}

/* Locks that are there under such names can still be looked at and released. */
static int check_names(const struct tool *tool, char **operands)
{
        bool acquires = (tool->command->kind & ACQUIRES) != 0 && !tool->exact_name && !tool->finish;
        int code = -1;

        for (size_t i = 0; acquires && code < 0 && operands[i] && (i == 0 || tool->command->kind == COMMAND_LOCK); i++)
                code = spelling_check_name(operands[i]);
        for (size_t i = 0; acquires && code < 0 && i < tool->further_count; i++)
                code = spelling_check_name(tool->further[i]);
        return code;
}

static int help(const struct command *commands, const char *name)
{
        const struct command *command = name ? options_find_command(commands, name) : NULL;

        if (name && !command)
                return unknown_command(commands, name);
        print_help_of(commands, command);
        return EXIT_YES;
}

/* Wrong usage of a command that runs another has a status that the other one hardly has. */
static int exit_code_of(const struct command *command, int code)
{
        return code == EXIT_USAGE && command && (command->kind & (COMMAND_RUN | COMMAND_HOLD)) ? EXIT_USAGE_BESIDE : code;
}

int options_read(struct tool *tool, const struct command *commands, int argc, char **argv, char ***ret_operands)
{
        struct reader reader = { .tool = tool, .commands = commands, .argc = argc, .argv = argv };
        int count, code = -1;
        const char *name;

        optind = 1;
        go_on(&reader);
        name = next_operand(&reader, &code);
        if (code >= 0)
                return exit_code_of(command_among(&reader), code);
        tool->command = options_find_command(commands, name ? name : "status");
        if (!tool->command)
                return unknown_command(commands, name);
        if (name)
                go_on(&reader);
        code = read_operands(&reader, ret_operands, &count);
        if (code < 0)
                code = check_operands(tool, count);
        if (code < 0 && tool->command->kind == COMMAND_HELP)
                return help(commands, **ret_operands);
        if (code < 0)
                code = check_names(tool, *ret_operands);
        return exit_code_of(tool->command, code);
}

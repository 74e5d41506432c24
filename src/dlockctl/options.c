/* options.c - the command line: options, the command, its options and operands. */
#include <ctype.h>
#include <limits.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"
#include "base/value.h"
#include "dlockctl/lease/waiting.h"
#include "duration.h"
#include "help.h"
#include "locks/locks.h"
#include "suggest.h"
#include "tool.h"

#define HOUR_MS UINT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)

/* getopt(3) returns this for an operand. */
#define OPERAND 1
/* For an option without a letter, it returns this plus the index in known_options. */
#define FIRST_LONG 256

#define ACQUIRES (COMMAND_LOCK | COMMAND_RUN | COMMAND_HOLD)
#define INVITES (COMMAND_CREATE | COMMAND_INVITE)
#define HAS_VERBOSE (COMMAND_STATUS | COMMAND_LOCK | COMMAND_UNLOCK | COMMAND_CHECK)
#define FOLLOWS (COMMAND_WATCH | COMMAND_OBSERVE)

#define OPTION(of, ...) .commands = (of), .value = { .name = __VA_ARGS__ }
#define IN(member) VALUE_IN(struct tool, member)

struct reader;
struct known_option;
/* Takes an option, whose value is optarg. Returns -1, or what to exit with. */
typedef int take_option(const struct reader *reader, const struct known_option *known);
static take_option take_help, take_version, take_wait, take_sharing, take_role;
static bool parse_lock(const char *text, void *tool);
static bool parse_unit(const char *text, void *tool);
static bool parse_address(const char *text, void *tool);

/* A flag takes no value. A pointer that says what is expected must not be empty. */
static const struct known_option {
        uint64_t commands;                   /* that have it; 0: all, and it may stand before the command */
        struct value value;                  /* without a name, it has only its letter */
        char letter;
        take_option *take;                   /* NULL: take_value */
} known_options[] = {
        { OPTION(0, "server", VALUE_POINTER, IN(servers),
                 .expected = "the path of a socket, host:port or local"), .letter = 's' },
        { OPTION(0, "client", VALUE_POINTER, IN(client)), .letter = 'c' },
        { OPTION(0, "timeout", VALUE_DURATION, IN(timeout_ms), 1, HOUR_MS,
                 "a duration such as 500ms, 10s or 2min, up to 1h"), .letter = 't' },
        { OPTION(0, "json", VALUE_FLAG, IN(json)), .letter = 'j' },
        { OPTION(0, "help", VALUE_FLAG), .letter = 'h', .take = take_help },
        { OPTION(0, "version", VALUE_FLAG), .letter = 'V', .take = take_version },
        { OPTION(ACQUIRES, "wait", VALUE_OWN), .take = take_wait },
        { OPTION(ACQUIRES, NULL, VALUE_OWN), .letter = 'w', .take = take_wait },
        { OPTION(ACQUIRES, "try", VALUE_FLAG), .letter = 'n', .take = take_wait },
        { OPTION(ACQUIRES, "exclusive", VALUE_FLAG), .letter = 'x', .take = take_sharing },
        { OPTION(ACQUIRES, "shared", VALUE_FLAG), .take = take_sharing },
        { OPTION(ACQUIRES, "slots", VALUE_NUMBER, IN(slots), 1, DLOCK_SLOTS_MAX), .take = take_sharing },
        { OPTION(ACQUIRES, "lock-delay", VALUE_DURATION, IN(lock_delay_ms), 0, DLOCK_LOCK_DELAY_MAX,
                 "a duration up to 10min, such as 2s, or 0 for none") },
        { OPTION(ACQUIRES, "note", VALUE_POINTER, IN(note)) },
        { OPTION(ACQUIRES | COMMAND_JOB, "exact-name", VALUE_FLAG, IN(exact_name)) },
        { OPTION(ACQUIRES | INVITES | COMMAND_JOIN | COMMAND_UNLOCK, "quiet", VALUE_FLAG, IN(quiet)), .letter = 'q' },
        { OPTION(COMMAND_LOCK, "hold-for", VALUE_NUMBER, IN(hold_for), 1, INT_MAX,
                 "the number of a process, such as $$ in a script") },
        { OPTION(ACQUIRES | COMMAND_RENEW, "ttl", VALUE_DURATION, IN(ttl_ms), DLOCK_TTL_MIN, DLOCK_TTL_MAX,
                 "a duration from 1s to 24h") },
        { OPTION(COMMAND_LOCK | COMMAND_RUN, "once-per", VALUE_DURATION, IN(period_ms), DLOCK_PERIOD_MIN, DLOCK_PERIOD_MAX,
                 "a duration from 1s to 366d, such as 50min or 23h") },
        { OPTION(COMMAND_RUN, "every", VALUE_DURATION, IN(run.every_ms), DLOCK_PERIOD_MIN, DLOCK_PERIOD_MAX,
                 "a duration from 1s to 366d, such as 1h or 1d") },
        { OPTION(COMMAND_RUN, "at", VALUE_POINTER, IN(run.at), .expected = "a schedule such as '30 2 * * *'") },
        { OPTION(COMMAND_RUN | COMMAND_JOB, "late-after", VALUE_DURATION, IN(run.late_after_ms), DLOCK_PERIOD_MIN,
                 DLOCK_PERIOD_MAX, "a duration from 1s to 366d, such as 3h") },
        { OPTION(COMMAND_JOB, "user", VALUE_POINTER, IN(run.user), .expected = "the name of a user") },
        { OPTION(COMMAND_RUN | COMMAND_JOB, "until-success", VALUE_FLAG, IN(run.until_success)) },
        { OPTION(COMMAND_RUN, "once-for", VALUE_POINTER, IN(run.once_for), .expected = "a key, such as a version") },
        { OPTION(COMMAND_RUN | COMMAND_HOLD, "also", VALUE_OWN, .parse = parse_lock) },
        { OPTION(COMMAND_RUN | COMMAND_HOLD, "kill-after", VALUE_DURATION, IN(kill_after_ms), 0, DLOCK_TTL_MAX,
                 "a duration such as 500ms, 5s or 1min") },
        { OPTION(COMMAND_RUN, "hold-at-least", VALUE_DURATION, IN(run.hold_at_least_ms), 0, DLOCK_TTL_MAX,
                 "a duration such as 30s or 5min, up to 24h") },
        { OPTION(COMMAND_RUN, "on-lost", VALUE_POINTER, IN(run.on_lost), .expected = "term, kill, or a shell command") },
        { OPTION(COMMAND_RUN, "conflict-exit-code", VALUE_NUMBER, IN(run.conflict_code), 0, 255), .letter = 'E' },
        { OPTION(COMMAND_HOLD, "unit", VALUE_OWN, .parse = parse_unit,
                 .expected = "the name of a systemd service, such as app.service") },
        { OPTION(COMMAND_HOLD, "finish", VALUE_FLAG, IN(finish)) },
        { OPTION(COMMAND_UNLOCK | COMMAND_CHECK | COMMAND_FENCE | COMMAND_BREAK, "token", VALUE_NUMBER, IN(token),
                 1, LIMIT_TOKEN, "a number from 1 to 2^53 - 1, as lock and check print it") },
        { OPTION(COMMAND_CHECK | COMMAND_SHOW | COMMAND_OBSERVE, "consistent", VALUE_FLAG, IN(consistent)) },
        { OPTION(COMMAND_CHECK, "mine", VALUE_FLAG, IN(mine)) },
        { OPTION(COMMAND_LIST | COMMAND_HISTORY, "wide", VALUE_FLAG, IN(wide)) },
        { OPTION(COMMAND_HISTORY, "last", VALUE_NUMBER, IN(history.last), 1, LIMIT_TOKEN, "a number from 1 on"), .letter = 'n' },
        { OPTION(COMMAND_HISTORY, "since", VALUE_OWN, .parse = history_parse_since,
                 .expected = "a duration such as 2h, or today, yesterday, 14:30, 2027-01-31 or '2027-01-31 14:30'") },
        { OPTION(COMMAND_STATUS | COMMAND_JOBS, "check", VALUE_FLAG, IN(check)) },
        { OPTION(COMMAND_STATUS, "problems", VALUE_FLAG, IN(problems)) },
        { OPTION(HAS_VERBOSE, "verbose", VALUE_FLAG, IN(verbose)) },
        { OPTION(COMMAND_JOBS, "alarm", VALUE_FLAG, IN(alarm)) },
        { OPTION(COMMAND_CHECK, "max-age", VALUE_DURATION, IN(max_age_ms), 0, HOUR_MS,
                 "a duration such as 500ms or 10s, up to 1h") },
        { OPTION(FOLLOWS, "after", VALUE_NUMBER, IN(after_index), 1, LIMIT_TOKEN,
                 "a number from 1 to 2^53 - 1, as watch prints it") },
        { OPTION(FOLLOWS, "count", VALUE_NUMBER, IN(count), 1, LIMIT_TOKEN, "a number from 1 on") },
        { OPTION(FOLLOWS, "for", VALUE_DURATION, IN(for_ms), 0, 366 * DAY_MS,
                 "a duration such as 500ms, 10s or 1h, up to 366d") },
        { OPTION(INVITES, "for", VALUE_DURATION, IN(for_ms), 1000, LIMIT_INVITE_MS,
                 "a duration from 1s to 30d, such as 2h") },
        { OPTION(COMMAND_WATCH, "exec", VALUE_POINTER, IN(watch.exec), .expected = "a shell command") },
        { OPTION(COMMAND_WATCH, "state", VALUE_POINTER, IN(watch.state), .expected = "the path of a file") },
        { OPTION(INVITES, "uses", VALUE_NUMBER, IN(invite.uses), 1, LIMIT_MEMBERS) },
        { OPTION(COMMAND_INVITE, "witness", VALUE_FLAG), .take = take_role },
        { OPTION(COMMAND_INVITE, "guest", VALUE_FLAG), .take = take_role },
        { OPTION(COMMAND_INVITE, "name", VALUE_POINTER, IN(invite.stem), .expected = "what the names of the new nodes begin with") },
        { OPTION(COMMAND_INVITE, "list", VALUE_FLAG, IN(invite.lists)) },
        { OPTION(COMMAND_INVITE, "cancel", VALUE_POINTER, IN(invite.cancelled),
                 .expected = "the id of a code, as --list shows it, or all") },
        { OPTION(COMMAND_JOIN | COMMAND_SERVICE | COMMAND_JOB, "print", VALUE_FLAG, IN(print)) },
        { OPTION(COMMAND_SERVICE, "again", VALUE_FLAG, IN(service.again)) },
        { OPTION(COMMAND_SERVICE, "check", VALUE_POINTER, IN(service.check), .expected = "a shell command") },
        { OPTION(COMMAND_SERVICE, "address", VALUE_OWN, .parse = parse_address,
                 .expected = "up to " TEXT_OF(TOOL_ADDRESSES_MAX) " addresses") },
        { OPTION(COMMAND_DRAIN, "reason", VALUE_POINTER, IN(reason)) },
        { OPTION(COMMAND_REMOVE, "dry-run", VALUE_FLAG, IN(dry_run)) },
        { OPTION(COMMAND_MEMBERS, "keys", VALUE_FLAG, IN(keys)) },
        { OPTION(COMMAND_OBSERVE | COMMAND_TOP, "once", VALUE_FLAG, IN(once)) },
        { OPTION(COMMAND_OBSERVE, "note", VALUE_FLAG, IN(note_only)) },
        { OPTION(COMMAND_FENCE, "into", VALUE_POINTER, IN(into)) },
        { OPTION(COMMAND_BREAK | COMMAND_EVICT | COMMAND_RESET_PERIOD, "reason", VALUE_POINTER, IN(reason),
                 .expected = "why you take the lock away") },
        { OPTION(COMMAND_ALLOW, "yes", VALUE_FLAG, IN(allow.yes)) },
        { OPTION(COMMAND_ALLOW, "remove", VALUE_FLAG, IN(allow.removes)) },
        { OPTION(COMMAND_ALLOW, "test", VALUE_FLAG, IN(allow.tests)) },
        { OPTION(COMMAND_BREAK, "now", VALUE_FLAG, IN(now)) },
        { OPTION(COMMAND_BACKUP, "force", VALUE_FLAG, IN(force)) },
        { OPTION(COMMAND_BENCH, "clients", VALUE_POINTER, IN(bench.clients)) },
        { OPTION(COMMAND_BENCH, "seconds", VALUE_DURATION, IN(bench.seconds_ms), 100, HOUR_MS,
                 "a duration from 100ms to 1h") },
        { OPTION(COMMAND_BENCH, "prefix", VALUE_POINTER, IN(bench.prefix)) },
        { OPTION(COMMAND_BENCH, "spread", VALUE_FLAG, IN(bench.spread)) },
        { OPTION(COMMAND_HELP | COMMAND_HISTORY, "all", VALUE_FLAG, IN(all)) },
};

#define KNOWN_COUNT ARRAY_SIZE(known_options)

/* These are older than the options that would make them ambiguous. */
static const char *const abbreviations[][2] = { { "once", "once-per" }, { "a", "also" }, { "l", "lock-delay" },
                                                { "v", "version" }, { "ve", "version" }, { "ver", "version" } };

/* Reads the words of a command line in their order. */
struct reader {
        struct tool *tool;
        const struct command *commands;
        int argc;
        char **argv;                         /* argv[optind] is the next word */
        bool only_operands;                  /* no option follows */
        char **whole;                        /* a copy of argv, which the operands overwrite */
        const char *program;                 /* the name of a lock stands after "--", and is a program; else NULL */
        struct duration_doubt *doubt;
        /* The options of this command, in the form that getopt_long(3) takes. */
        struct option options[KNOWN_COUNT + 1];
        char letters[2 * KNOWN_COUNT + 3];
};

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
        { "allow", " acl auth deny grant permit role rule rules " },
        { "backup", " dump export save snapshot " },
        { "break", " force force-release force-unlock forceunlock kill revoke steal " },
        { "create", " bootstrap init setup " },
        { "drain", " cordon maintenance standby " },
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
        { "undrain", " uncordon unstandby " },
        { "unlock", " free " },
        { "watch", " monitor tail " },
        { "--version", " version " },
        { "dlockd --restore", " restore " },
        { "dlockd --recover", " recover " },
        { "create (for a new cluster) or join (for an existing one)", " start " },
        { NULL, " stop " },
};

static int unknown_command(const struct command *commands, const char *name)
{
        char typed[32], spaced[34];
        struct suggest_guess guess = { .typed = typed };

        (void)snprintf(typed, sizeof(typed), "%s", name);
        for (char *letter = typed; *letter; letter++)
                *letter = (char)(*letter == '_' ? '-' : tolower((unsigned char)*letter));
        (void)snprintf(spaced, sizeof(spaced), " %s ", typed);
        for (const struct command *command = commands; command->name; command++) {
                suggest_compare(&guess, command->name);
                suggest_compare(&guess, command->other_name);
        }
        for (size_t i = 0; i < ARRAY_SIZE(words_elsewhere); i++)
                if (strstr(words_elsewhere[i].typed, spaced))
                        guess.word = words_elsewhere[i].meant;
        if (guess.word)
                return tool_fail(EXIT_USAGE, "unknown command %s: did you mean %s?", name, guess.word);
        return tool_fail(EXIT_USAGE, "unknown command %s: dlockctl help --all lists the commands", name);
}

/* --- options that are wrong --- */

static int code_of(const struct known_option *known)
{
        return known->letter ? known->letter : FIRST_LONG + (int)(known - known_options);
}

/* status is the default command, so its own options need no command before them. */
static bool has_option(const struct command *command, const struct known_option *known)
{
        if (!command)
                return known->commands == 0 || known->commands == COMMAND_STATUS || known->commands == HAS_VERBOSE;
        return known->commands == 0 || (command->kind & known->commands) != 0;
}

/* Two commands may use one letter for different options. */
static const struct known_option *find_code(const struct command *command, int code)
{
        const struct known_option *found = NULL;

        for (size_t i = 0; i < KNOWN_COUNT; i++)
                if (code_of(&known_options[i]) == code && (!found || has_option(command, &known_options[i])))
                        found = &known_options[i];
        return found;
}

/* "--help", or "lock --help" after that command. */
static const char *where_help_is(const struct tool *tool)
{
        static char text[32];

        if (tool->command && tool->command->kind == COMMAND_RUN)
                return "help --all run";
        (void)snprintf(text, sizeof(text), "%s%s--help", tool->command ? tool->command->name : "", tool->command ? " " : "");
        return text;
}

/* typed: with its dashes. */
static int misplaced_option(const struct reader *reader, const struct known_option *known, const char *typed)
{
        char text[256] = "";
        uint64_t left = 0;

        /* One name or letter may be an option of its own for another command. */
        for (size_t i = 0; i < KNOWN_COUNT; i++)
                if (typed[1] == known_options[i].letter || (known->value.name && known_options[i].value.name && strcmp(known->value.name, known_options[i].value.name) == 0))
                        left |= known_options[i].commands;
        for (const struct command *command = reader->commands; command->name; command++)
                if (command->kind & left) {
                        left &= ~command->kind;
                        text_add(text, sizeof(text), "%s%s", !*text ? "" : left != 0 ? ", " : " or ", command->name);
                }
        return tool_fail(EXIT_USAGE, "misplaced option %s: expected after %s", typed, text);
}

/* optopt is its letter; or the value of an option that takes none, but has one after '='. */
static int unknown_letter(const struct reader *reader)
{
        const char typed[] = { '-', (char)optopt, 0 };
        const struct known_option *known = find_code(reader->tool->command, optopt);

        if (known && !has_option(reader->tool->command, known))
                return misplaced_option(reader, known, typed);
        if (known)
                return tool_fail(EXIT_USAGE, "option --%s takes no value", known->value.name);
        return tool_fail(EXIT_USAGE, "unknown option %s: dlockctl %s lists the options", typed, where_help_is(reader->tool));
}

static int unknown_name(const struct reader *reader)
{
        const struct tool *tool = reader->tool;
        const struct known_option *elsewhere = NULL;
        const char *word = reader->argv[optind - 1] + 2;
        char typed[32];
        struct suggest_guess guess = { .typed = typed };
        unsigned matches = 0;

        (void)snprintf(typed, sizeof(typed), "%.*s", (int)strcspn(word, "="), word);
        for (size_t i = 0; i < KNOWN_COUNT; i++) {
                const struct known_option *known = &known_options[i];
                bool begins = known->value.name && strncmp(known->value.name, typed, strlen(typed)) == 0;

                if (has_option(tool->command, known)) {
                        matches += begins;
                        suggest_compare(&guess, known->value.name);
                } else if (begins && (!elsewhere || strcmp(known->value.name, typed) == 0)) {
                        elsewhere = known;
                }
        }
        if (matches > 1)
                return tool_fail(EXIT_USAGE, "ambiguous option --%s: dlockctl %s lists the options", typed, where_help_is(tool));
        if (elsewhere && strcmp(elsewhere->value.name, "force") == 0 && tool->command && tool->command->kind == COMMAND_UNLOCK)
                return tool_fail(EXIT_USAGE, "unlock has no --force: expected dlockctl break --reason TEXT NAME");
        if (elsewhere && strcmp(elsewhere->value.name, "force") == 0 && tool->command && tool->command->kind == COMMAND_BREAK)
                return tool_fail(EXIT_USAGE, "break has no --force: did you mean --now?");
        if (elsewhere) {
                (void)snprintf(typed, sizeof(typed), "--%s", elsewhere->value.name);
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

/* --- a command in the place of a name --- */

/* The command line, with the first operand of the command before its "--". */
static const char *line_with_name(const struct reader *reader)
{
        static char line[1024];
        const char *name = reader->tool->command->kind == COMMAND_FENCE ? "FILE" : "NAME";

        (void)strcpy(line, "dlockctl");
        for (char **word = reader->whole + 1; *word; word++) {
                if (name && strcmp(*word, "--") == 0)
                        suggest_add_word(line, sizeof(line), TAKE_POINTER(name));
                suggest_add_word(line, sizeof(line), *word);
        }
        return line;
}

static int lacks_name(const struct reader *reader)
{
        return tool_fail(EXIT_USAGE, "the name of the %s is missing: expected %s",
                         reader->tool->command->kind == COMMAND_FENCE ? "fence's file" : "lock", line_with_name(reader));
}

/* In "run -- nice backup.sh", the lock is called nice. A shell's line may also begin with a variable or with exec. */
static bool may_be_command(const struct reader *reader, const char *name)
{
        size_t variable = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");

        return !reader->tool->exact_name && ((variable > 0 && name[variable] == '=') || strcmp(name, "exec") == 0 ||
                                             strcmp(name, "command") == 0 || suggest_is_program(name));
}

/* In "run -- sync -j -- true", the options before the second "--" are those of run. */
static bool has_second_dashes(const struct reader *reader)
{
        size_t count = 0;

        for (char **word = reader->whole; *word; word++)
                count += strcmp(*word, "--") == 0;
        return count > 1;
}

/* "run -- backup /usr/bin/backup" names the lock after its command. */
static void doubt_name(const struct reader *reader, char **operands)
{
        struct tool *tool = reader->tool;

        if (!reader->program || tool->exact_name || (operands[1] && strcmp(basename(operands[1]), operands[0]) == 0))
                return;
        if (tool->command->kind == COMMAND_RUN)
                tool->run.meant = line_with_name(reader);
        else
                (void)tool_fail(0, "warning: the program %s is taken as the FILE; if that is missing, write: %s", reader->program,
                                line_with_name(reader));
}

/* "lock db -- backup.sh" acquires two locks. At a terminal, lock refuses it. */
static void doubt_locks(const struct reader *reader, char **operands)
{
        char **word = reader->whole, line[1024] = "dlockctl run";

        while (*word && strcmp(*word, "--") != 0)
                word++;
        if (!*word || word[1] == operands[0] || reader->tool->exact_name || waiting_is_watched(reader->tool) || !suggest_is_program(word[1]))
                return;
        suggest_add_word(line, sizeof(line), operands[0]);
        for (char **rest = word; *rest; rest++)
                suggest_add_word(line, sizeof(line), *rest);
        (void)tool_fail(0, "warning: the program %s is taken as the name of a lock; to run it, write: %s", word[1], line);
}

/* --- values: all return -1, or what to exit with --- */

/* Before 1.2.0, such a word was no duration, and so a valid name of a lock in any place. */
static bool has_weeks(const char *word)
{
        return strchr(word, 'w');
}

static int take_value(const struct reader *reader, const struct value *value)
{
        const char *next = reader->argv[optind], *text = value->kind == VALUE_FLAG ? "yes" : optarg;
        char both[64], expected[VALUE_EXPECTED_BYTES], hint[DURATION_HINT_BYTES] = "";
        uint64_t ms;

        /* A shell makes two words of 5 min. The second must not become the name of a lock. */
        if (value->kind == VALUE_DURATION && next && snprintf(both, sizeof(both), "%s %s", text, next) < (int)sizeof(both) &&
            parse_duration_ms(both, &ms) && !has_weeks(next))
                return tool_fail(EXIT_USAGE, "--%s %s: expected quotes around a duration with a space, or -- before a lock name such as %s", value->name, both, next);
        if (value->kind == VALUE_POINTER && value->expected && !*text)
                return tool_fail(EXIT_USAGE, "option --%s has an empty value: expected %s", value->name, value->expected);
        if (value_parse(value, text, reader->tool)) {
                if (value->kind == VALUE_DURATION)
                        duration_doubt(value, text, next, reader->doubt);
                return -1;
        }
        if (reader->program && !has_second_dashes(reader))
                return lacks_name(reader);
        if (value->kind == VALUE_DURATION)
                (void)duration_hint(reader->tool, value, text, hint);
        return tool_fail(EXIT_USAGE, "invalid --%s %s: expected %s%s", value->name, *text ? text : "''", value_describe(value, expected), hint);
}

static int take_help(const struct reader *reader, _unused_ const struct known_option *known)
{
        const struct command *command = reader->tool->command ? reader->tool->command : command_among(reader);
        bool all = false;

        for (int i = optind; i < reader->argc; i++)
                all |= strcmp(reader->argv[i], "--all") == 0;
        help_print(reader->commands, command, all);
        return EXIT_YES;
}

static int take_version(_unused_ const struct reader *reader, _unused_ const struct known_option *known)
{
        (void)printf("dlockctl %s\n", dlock_version());
        return EXIT_YES;
}

/* The last one counts. */
static int take_wait(const struct reader *reader, const struct known_option *known)
{
        static const struct value limit = { "wait", VALUE_DURATION, IN(wait_ms), 0, UINT64_MAX / 2,
                                            "a duration such as 500ms, 30s or 2h, or --wait alone to wait without a limit" };
        const char *next = reader->argv[optind];
        struct tool *tool = reader->tool;
        bool waits = known->letter != 'n';
        int r = -1;

        tool->wait_ms = waits ? DLOCK_WAIT_FOREVER : 0;
        if (waits && optarg)
                r = take_value(reader, &limit);
        else if (waits && next && (strcmp(next, "forever") == 0 || strcmp(next, "infinity") == 0))
                r = tool_fail(EXIT_USAGE, "--wait %s: expected --wait alone to wait without a limit, or --wait -- %s for a lock of that name", next, next);
        else if (waits && next && has_weeks(next) && parse_duration_ms(next, &(uint64_t){ 0 }))
                (void)tool_fail(0, "warning: %s is taken as the name of a lock; did you mean --wait=%s?", next, next);
        else if (waits && next && parse_duration_ms(next, &tool->wait_ms))
                r = tool_fail(EXIT_USAGE, "--wait %s: expected --wait=%s, or --wait -- %s for a lock of that name", next, next, next);
        tool->tries = tool->wait_ms == 0;
        return r;
}

/* Of --slots the last one counts. */
static int take_sharing(const struct reader *reader, const struct known_option *known)
{
        struct tool *tool = reader->tool;
        int option = code_of(known), r;

        tool->slots = known->letter == 'x' ? 1 : DLOCK_SHARED;
        r = known->value.kind == VALUE_NUMBER ? take_value(reader, &known->value) : -1;
        if (r < 0 && tool->sharing != 0 && tool->sharing != option)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --exclusive, --shared and --slots");
        tool->sharing = option;
        return r;
}

static int take_role(const struct reader *reader, const struct known_option *known)
{
        if (reader->tool->invite.role && strcmp(reader->tool->invite.role, known->value.name) != 0)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --witness and --guest");
        reader->tool->invite.role = known->value.name;
        return -1;
}

static bool parse_lock(const char *text, void *tool)
{
        tool_add_lock(tool, text);
        return true;
}

static bool parse_unit(const char *text, void *tool)
{
        ((struct tool *)tool)->unit = text;
        return strlen(text) >= 9 && strcmp(text + strlen(text) - 8, ".service") == 0 && !strchr(text, '/');
}

static bool parse_address(const char *text, void *data)
{
        struct tool *tool = data;

        if (tool->service.address_count == TOOL_ADDRESSES_MAX)
                return false;
        tool->service.addresses[tool->service.address_count++] = text;
        return true;
}

/* code: what getopt_long has returned. */
static int take_code(const struct reader *reader, int code)
{
        const struct known_option *known = find_code(reader->tool->command, code);

        /* As in "sh -c" and "df -h": these are options of the program. */
        if (reader->program &&
            (!known || (!has_second_dashes(reader) && (code == 'c' || code == 'h' || code == 'V' || code == 'j'))))
                return lacks_name(reader);
        if (known)
                return known->take ? known->take(reader, known) : take_value(reader, &known->value);
        if (code == ':')
                return lacks_value(reader);
        return optopt != 0 ? unknown_letter(reader) : unknown_name(reader);
}

/* --- words --- */

/* Goes on behind the word that was read last, with the options of the command. */
static void go_on(struct reader *reader)
{
        struct option *option = reader->options;
        char *letter = stpcpy(reader->letters, "-:");   /* operands in their place; problems are told here */

        for (size_t i = 0; i < KNOWN_COUNT; i++) {
                const struct known_option *known = &known_options[i];
                int has_value = known->value.kind == VALUE_FLAG ? no_argument : required_argument;

                if (!has_option(reader->tool->command, known))
                        continue;
                if (known->take == take_wait && !known->letter)
                        has_value = optional_argument;
                if (known->value.name)
                        *option++ = (struct option){ known->value.name, has_value, NULL, code_of(known) };
                for (size_t j = 0; known->value.name && j < ARRAY_SIZE(abbreviations); j++)
                        if (strcmp(known->value.name, abbreviations[j][1]) == 0)
                                *option++ = (struct option){ abbreviations[j][0], has_value, NULL, code_of(known) };
                if (known->letter)
                        *letter++ = known->letter;
                if (known->letter && has_value == required_argument)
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

        for (size_t i = 0; i < ARRAY_SIZE(dashes); i++)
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
                        *ret_code = take_code(reader, option);
                if (*ret_code >= 0)
                        return NULL;
        }
        return optind < reader->argc ? reader->argv[optind++] : NULL;
}

/* Gathers them at *ret_operands, which is in argv. Returns -1, or what to exit with. */
static int read_operands(struct reader *reader, char ***ret_operands, int *ret_count)
{
        bool runs = (reader->tool->command->kind & (COMMAND_RUN | COMMAND_FENCE)) != 0;
        bool is_job = reader->tool->command->kind == COMMAND_JOB;
        char **operands = reader->argv, *word;
        int count = 0, code = -1;

        while ((word = next_operand(reader, &code))) {
                if (runs && count == 0 && reader->only_operands && may_be_command(reader, word))
                        reader->program = word;
                operands[count++] = word;
                if ((runs && count == 1) || (is_job && count == 2))
                        go_on(reader);       /* options may follow a lock's name, also one after "--" */
                else if (runs || (is_job && count == 4))
                        reader->only_operands = true;        /* what follows a command is its own */
        }
        operands[count] = NULL;
        *ret_operands = operands;
        *ret_count = count;
        return code;
}

static int check_operands(const struct reader *reader, int count)
{
        const struct tool *tool = reader->tool;
        const struct command *command = tool->command;

        /* Before the operands are counted, because flock(1) takes a shell command after -c. */
        if (tool->client && command->kind == COMMAND_RUN)
                return tool_fail(EXIT_USAGE, "run does not accept --client: each run has a client id of its own; expected sh -c for a shell command");
        if (count >= command->operands_min && count <= command->operands_max)
                return -1;
        if (reader->program)
                return lacks_name(reader);
        if (tool->watch.exec)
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
                code = suggest_check_name(operands[i]);
        for (size_t i = 0; acquires && code < 0 && i < tool->extra_lock_count; i++)
                code = suggest_check_name(tool->extra_locks[i]);
        return code;
}

static int help(const struct command *commands, const char *name, bool all)
{
        const struct command *command = name ? options_find_command(commands, name) : NULL;

        if (name && !command)
                return unknown_command(commands, name);
        help_print(commands, command, all);
        return EXIT_YES;
}

/* Wrong usage of a command that runs another has a status that the other one hardly has. */
static int exit_code_of(const struct command *command, int code)
{
        return code == EXIT_USAGE && command && (command->kind & (COMMAND_RUN | COMMAND_HOLD)) ? EXIT_USAGE_BESIDE : code;
}

int options_read(struct tool *tool, const struct command *commands, int argc, char **argv, char ***ret_operands)
{
        _cleanup_free_ char **whole = alloc_zeroed((size_t)argc + 1, sizeof(*argv));
        struct duration_doubt doubt = { .text = "" };
        struct reader reader = { .tool = tool, .commands = commands, .argc = argc, .argv = argv, .whole = whole, .doubt = &doubt };
        int count, code = -1;
        const char *name;

        memcpy(whole, argv, (size_t)argc * sizeof(*argv));
        optind = 1;
        go_on(&reader);
        name = next_operand(&reader, &code);
        if (code >= 0)
                return exit_code_of(command_among(&reader), code);
        tool->command = options_find_command(commands, name ? name : "status");
        if (!tool->command)
                return unknown_command(commands, name);
        if (tool->problems && tool->command->kind != COMMAND_STATUS)
                return exit_code_of(tool->command, tool_fail(EXIT_USAGE, "misplaced option --problems: expected after status"));
        if (tool->verbose && !(tool->command->kind & HAS_VERBOSE))
                return exit_code_of(tool->command, tool_fail(EXIT_USAGE, "misplaced option --verbose: expected after status, lock, unlock or check"));
        if (name)
                go_on(&reader);
        code = read_operands(&reader, ret_operands, &count);
        if (code < 0)
                code = check_operands(&reader, count);
        if (code < 0 && tool->command->kind == COMMAND_HELP)
                return help(commands, **ret_operands, tool->all);
        if (code < 0)
                code = check_names(tool, *ret_operands);
        if (code < 0) {
                duration_warn(&doubt);
                doubt_name(&reader, *ret_operands);
        }
        if (code < 0 && tool->command->kind == COMMAND_LOCK)
                doubt_locks(&reader, *ret_operands);
        return exit_code_of(tool->command, code);
}

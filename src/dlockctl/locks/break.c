/* break.c - dlockctl break: takes a lock away from its holder, and says when it will be free. */
#include "locks.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "dlockctl/host/shell.h"
#include "dlockctl/suggest.h"
#include "report/requests.h"
#include "report/services.h"

struct options {
        const char *reason;
        uint64_t token;
        bool now;
};

/* Only the leader knows how much of a lease is left. */
static uint64_t free_in_ms(const struct dlock_row *hold)
{
        return (hold->expires_ms >= 0 ? (uint64_t)hold->expires_ms : hold->ttl_ms) + hold->lock_delay_ms;
}

void break_print_when(const struct dlock_row *hold)
{
        (void)printf("in %s%s, or earlier if its holder releases it", hold->expires_ms < 0 ? "up to " : "",
                     words_duration(free_in_ms(hold)));
}

void break_print_command(const struct tool *tool, const struct dlock_row *hold, const char *reason, const char *indent)
{
        (void)printf("%sIf the holder is dead, free it now", indent);
        if (hold->lock_delay_ms > 0)
                (void)printf(" (a lock-delay of %s follows)", words_duration(hold->lock_delay_ms));
        (void)printf(":\n%s  dlockctl break --now --token %" PRIu64, indent, hold->token);
        suggest_print_arguments(tool->servers, (const char *[]){ "--reason", reason, NULL }, hold->lock);
}

/* The state of the lock after a break. The answer to the break does not tell it. */
struct result {
        bool is_known;
        struct dlock_answer answer;
        const struct dlock_row *hold; /* the broken one, if it still holds the lock */
};

static struct result look_again(const struct tool *tool, uint64_t token, const char *lock)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct result result = { .hold = NULL };
        const struct dlock_answer *answer = &result.answer;

        do {
                if (dlock_ask(tool->dlock, &request, &result.answer) < 0)
                        return result;
                for (size_t i = 0; i < answer->count; i++) {
                        request.after_token = answer->rows[i].token;
                        if (request.after_token == token)
                                result.hold = &answer->rows[i];
                }
        } while (answer->more && request.after_token < token);
        result.is_known = answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO;
        return result;
}

static void print_broken(const struct tool *tool, uint64_t token, const char *lock)
{
        const struct options *options = tool->options;
        const struct result result = look_again(tool, token, lock);
        char words[80];

        tool_print(stdout, lock);
        if (result.is_known && result.answer.count == 0) {
                (void)printf(": %s, token %" PRIu64 " was broken\n", tool_free(&result.answer, words), token);
                return;
        }
        (void)printf(": broken, token %" PRIu64 "; ", token);
        if (result.hold) {
                (void)printf("it is free ");
                break_print_when(result.hold);
                (void)printf("\n");
                break_print_command(tool, result.hold, options->reason, "");
        } else if (result.is_known) {
                tool_say("now %s %s", result.answer.rows->owner,
                         result.answer.rows->holders > 1 ? "and others hold it" : "holds it");
        } else {
                (void)printf("dlockctl show tells when it is free\n");
        }
}

/* The service redis-server has the lock redis/server. NULL: the name is not that of a service. */
static const char *find_service_lock(const struct tool *tool, const char *name)
{
        char *lock = services_lock_of(name), *suffix = lock ? strrchr(lock, '.') : NULL;
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct dlock_answer answer;

        if (suffix && strcmp(suffix, ".service") == 0)
                *suffix = 0;
        if (!lock || strcmp(lock, name) == 0 || dlock_ask(tool->dlock, &show, &answer) < 0 || answer.count == 0)
                return NULL;
        return services_looks_like_hold(answer.rows) ? lock : NULL;
}

static void print_answer(const struct tool *tool, uint64_t token, const char *lock, const struct dlock_answer *answer)
{
        const struct options *options = tool->options;
        const char *meant;

        if (answer->outcome == DLOCK_YES) {
                print_broken(tool, token, lock);
                return;
        }
        tool_print(stdout, lock);
        if (answer->owner) {
                (void)printf(": not broken, it is held under another token\n");
        } else if ((meant = find_service_lock(tool, lock))) {
                (void)printf(": not broken, that is a service. Its lock has another name:\n  dlockctl break");
                suggest_print_arguments(tool->servers, (const char *[]){ "--reason", options->reason, NULL }, meant);
        } else {
                (void)printf(": not broken, nobody owns it\n");
        }
}

static void put_answer(const struct tool *tool, uint64_t token, const char *lock, const struct dlock_answer *answer)
{
        bool broken = answer->outcome == DLOCK_YES;
        struct json_object *object = JSON_OBJECT(JSON_BOOL("broken", broken));

        tool_json_cause(object, answer->cause);
        JSON_ADD(object, JSON_TOKEN("token", answer->token), JSON_TEXT("owner", broken ? NULL : answer->owner));
        const struct result result = broken ? look_again(tool, token, lock) : (struct result){ .hold = NULL };
        JSON_ADD(object, JSON_TOKEN("free_in_ms", result.hold ? free_in_ms(result.hold) : result.answer.free_in_ms));
        tool_put_json(object);
}

/* The service that would have this lock. */
static const char *name_service(const char *lock)
{
        char *name = phrase("%s", lock);

        for (char *slash = name; (slash = strchr(slash, '/'));)
                *slash = '-';
        return name;
}

static int command_break(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct dlock_request request =
                request_break(operands[0], options->token, options->now, options->reason, (uint32_t)getppid());
        struct dlock_answer answer = { .outcome = DLOCK_NO, .cause = DLOCK_CAUSE_NOT_HELD, .lock = operands[0] };
        struct tool_holds holds = { .first = options->token };

        if (!options->reason)
                tool_die(EXIT_USAGE, "missing --reason: expected dlockctl break --reason TEXT NAME");
        if (request.token == 0)
                tool_require(tool_find_holds(tool, request.lock, NULL, &holds));
        if (holds.count > 1)
                tool_die(EXIT_USAGE, "%s: %zu clients share this lock (tokens %s): choose one with --token TOKEN",
                         request.lock, holds.count, holds.text);
        shell_check_disks(name_service(request.lock));
        request.token = holds.first;
        const int code = request.token != 0 ? tool_request(tool, &request, &answer) : EXIT_NO;
        if (tool_wants_json(tool, code, &answer))
                put_answer(tool, request.token, request.lock, &answer);
        else if (code <= EXIT_NO)
                print_answer(tool, request.token, request.lock, &answer);
        return code;
}

#define IN(member) VALUE_IN(struct options, member)
static const struct command_option option_table[] = {
        OPTION({ "reason", VALUE_POINTER, IN(reason), .expected = "why you take the lock away" }, "TEXT",
               "why you do it (up to 255 bytes); required"),
        OPTION({ "token", VALUE_NUMBER, IN(token), TOKEN_RANGE }, "TOKEN",
               "take away only the hold with this fencing token; required if several clients share the lock"),
        OPTION({ "now", VALUE_FLAG, IN(now) },
               .help = "end a lease at once; its lock-delay applies. Its holder goes on until it notices. Use this "
                       "only if the holder is dead, or if the resource checks tokens."),
};

const struct command break_command = {
        COMMAND("break", "NAME", 1, 1, "Take a lock away from its holder", command_break, .opens = true,
                .changes = true, .complete = { complete_locks },
                .force_refusal = "break has no --force: did you mean --now?"),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "A lock without a lease is free at once. The holder of a lease is told to stop,\n"
                 "and can no longer renew it. The lock is free when it is released or the lease\n"
                 "ends. Only root and the user that the node runs as may do this, through a node\n"
                 "on their own host. history shows who did it, and why.\n",
        .notes = "--json: broken, token, owner, free_in_ms.\n",
};

/* break.c - finds the hold, breaks it, and says when the lock will be free. break.h has the model. */
#include "break.h"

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

/* --- a broken lease --- */

static uint64_t free_in_ms(const struct dlock_row *hold)
{
        /* Only the leader knows how much of a lease is left. On another node, the whole lease is assumed. */
        const uint64_t left_ms = hold->expires_ms >= 0 ? (uint64_t)hold->expires_ms : hold->ttl_ms;

        return left_ms + hold->lock_delay_ms;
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

/* --- the lock after a break, of which the answer to the break says nothing --- */

enum lock_fate {
        FATE_UNKNOWN,    /* the node has not answered */
        FATE_FREE,       /* perhaps after a lock-delay */
        FATE_STILL_HELD, /* by the broken lease */
        FATE_HELD_BY_OTHERS,
};

/* Its pointers are valid until the next request. */
struct lock_view {
        enum lock_fate fate;
        struct dlock_answer page;       /* with a row for each holder */
        const struct dlock_row *broken; /* only with FATE_STILL_HELD */
};

static struct lock_view judge_page(const struct dlock_answer *page, uint64_t token)
{
        for (size_t i = 0; i < page->count; i++)
                if (page->rows[i].token == token)
                        return (struct lock_view){ .fate = FATE_STILL_HELD, .page = *page, .broken = &page->rows[i] };

        if (page->outcome != DLOCK_YES && page->outcome != DLOCK_NO)
                return (struct lock_view){ .fate = FATE_UNKNOWN, .page = *page };
        if (page->count == 0)
                return (struct lock_view){ .fate = FATE_FREE, .page = *page };
        return (struct lock_view){ .fate = FATE_HELD_BY_OTHERS, .page = *page };
}

/* The holders come in pages, sorted by token. This reads up to the page that would have the broken token. */
static struct lock_view read_lock(const struct tool *tool, const char *lock, uint64_t token)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct dlock_answer page = { 0 };

        do {
                if (dlock_ask(tool->dlock, &request, &page) < 0)
                        return (struct lock_view){ .fate = FATE_UNKNOWN, .page = page };
                if (page.count > 0)
                        request.after_token = page.rows[page.count - 1].token;
        } while (page.more && request.after_token < token);

        return judge_page(&page, token);
}

/* --- services: dlock runs the systemd service redis-server under the lock redis/server --- */

static const char *name_service(const char *lock)
{
        char *service = phrase("%s", lock);

        for (char *letter = service; *letter != '\0'; letter++)
                if (*letter == '/')
                        *letter = '-';

        return service;
}

/* The user may have typed the name of a running service. Returns its lock then, and otherwise NULL. */
static const char *ask_for_service_lock(const struct tool *tool, const char *typed)
{
        char *lock = services_lock_of(typed);
        struct dlock_answer holders;

        if (!lock)
                return NULL;

        char *suffix = strrchr(lock, '.');
        if (suffix && strcmp(suffix, ".service") == 0)
                *suffix = '\0';
        if (strcmp(lock, typed) == 0)
                return NULL;

        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = lock };
        if (dlock_ask(tool->dlock, &show, &holders) < 0 || holders.count == 0)
                return NULL;

        return services_looks_like_hold(&holders.rows[0]) ? lock : NULL;
}

/* --- the reports, each of which may ask the node for more --- */

static void report_broken(const struct tool *tool, const char *lock, uint64_t token)
{
        const struct options *options = tool->options;
        const struct lock_view view = read_lock(tool, lock, token);
        char buffer[80];

        tool_print(stdout, lock);
        switch (view.fate) {
        case FATE_FREE:
                /* tool_free() returns "free", or "free in 4.2 s (lock-delay)". */
                (void)printf(": %s, token %" PRIu64 " was broken\n", tool_free(&view.page, buffer), token);
                break;
        case FATE_STILL_HELD:
                (void)printf(": broken, token %" PRIu64 "; it is free ", token);
                break_print_when(view.broken);
                (void)printf("\n");
                break_print_command(tool, view.broken, options->reason, /* indent= */ "");
                break;
        case FATE_HELD_BY_OTHERS:
                tool_say(": broken, token %" PRIu64 "; now %s %s", token, view.page.rows[0].owner,
                         view.page.rows[0].holders > 1 ? "and others hold it" : "holds it");
                break;
        case FATE_UNKNOWN:
                (void)printf(": broken, token %" PRIu64 "; dlockctl show tells when it is free\n", token);
                break;
        }
}

static void report_not_broken(const struct tool *tool, const char *lock, const struct dlock_answer *answer)
{
        const struct options *options = tool->options;

        tool_print(stdout, lock);
        if (answer->owner) {
                (void)printf(": not broken, it is held under another token\n");
                return;
        }

        const char *meant = ask_for_service_lock(tool, lock);
        if (!meant) {
                (void)printf(": not broken, nobody owns it\n");
                return;
        }

        (void)printf(": not broken, that is a service. Its lock has another name:\n  dlockctl break");
        suggest_print_arguments(tool->servers, (const char *[]){ "--reason", options->reason, NULL }, meant);
}

static void report_json(const struct tool *tool, const char *lock, uint64_t token, const struct dlock_answer *answer)
{
        const bool is_broken = answer->outcome == DLOCK_YES;
        struct json_object *object = JSON_OBJECT(JSON_BOOL("broken", is_broken));
        uint64_t wait_ms = 0; /* JSON_TOKEN prints 0 as null */

        tool_json_cause(object, answer->cause);
        JSON_ADD(object, JSON_TOKEN("token", answer->token), JSON_TEXT("owner", is_broken ? NULL : answer->owner));

        if (is_broken) {
                const struct lock_view view = read_lock(tool, lock, token);

                wait_ms = view.fate == FATE_STILL_HELD ? free_in_ms(view.broken) : view.page.free_in_ms;
        }

        JSON_ADD(object, JSON_TOKEN("free_in_ms", wait_ms));
        tool_put_json(object);
}

/* --- the command --- */

/* Returns the token of --token, or else that of the only holder. Returns 0 if nobody holds the lock. */
static uint64_t choose_token_or_exit(const struct tool *tool, const char *lock)
{
        const struct options *options = tool->options;
        struct tool_holds holds;

        if (options->token != 0)
                return options->token;

        tool_require(tool_find_holds(tool, lock, /* client= */ NULL, &holds));
        if (holds.count > 1)
                tool_die(EXIT_USAGE, "%s: %zu clients share this lock (tokens %s): choose one with --token TOKEN", lock,
                         holds.count, holds.text);

        return holds.first;
}

/* Returns EXIT_YES, EXIT_NO, or another exit status after a message. */
static int send_break(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        if (request->token != 0)
                return tool_request(tool, request, ret_answer);

        /* Without a holder, the answer is known already. */
        *ret_answer = (struct dlock_answer){
                .outcome = DLOCK_NO,
                .cause = DLOCK_CAUSE_NOT_HELD,
                .lock = request->lock,
        };
        return EXIT_NO;
}

static int command_break(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        const char *lock = operands[0];
        const uint32_t caller_pid = (uint32_t)getppid();
        struct dlock_answer answer;

        if (!options->reason)
                tool_die(EXIT_USAGE, "missing --reason: expected dlockctl break --reason TEXT NAME");

        const uint64_t token = choose_token_or_exit(tool, lock);

        /* A service stops when its lock is broken, and that ends all processes on its disks. On a terminal, this exits
         * if the user's own shell would be among them. */
        shell_check_disks(name_service(lock));

        const struct dlock_request request = request_break(lock, token, options->now, options->reason, caller_pid);
        const int code = send_break(tool, &request, &answer);

        if (tool_wants_json(tool, code, &answer))
                report_json(tool, lock, token, &answer);
        else if (code == EXIT_YES)
                report_broken(tool, lock, token);
        else if (code == EXIT_NO)
                report_not_broken(tool, lock, &answer);

        return code;
}

static const struct command_option option_table[] = {
        {
                .value = { .name = "reason",
                           .kind = VALUE_POINTER,
                           VALUE_IN(struct options, reason),
                           .expected = "why you take the lock away" },
                .word = "TEXT",
                .help = "why you do it (up to 255 bytes); required",
        },
        {
                .value = { .name = "token", .kind = VALUE_NUMBER, VALUE_IN(struct options, token), TOKEN_RANGE },
                .word = "TOKEN",
                .help = "take away only the hold with this fencing token; required if several clients share the lock",
        },
        {
                .value = { .name = "now", .kind = VALUE_FLAG, VALUE_IN(struct options, now) },
                .help = "end a lease at once; its lock-delay applies. Its holder goes on until it notices. Use this "
                        "only if the holder is dead, or if the resource checks tokens.",
        },
};

const struct command break_command = {
        .name = "break",
        .operands = "NAME",
        .operands_min = 1,
        .operands_max = 1,
        .summary = "Take a lock away from its holder",
        .run = command_break,
        .opens = true,
        .changes = true,
        .complete = { complete_locks },
        .force_refusal = "break has no --force: did you mean --now?",
        .options = option_table,
        .option_count = ARRAY_SIZE(option_table),
        .defaults = &(const struct options){ 0 },
        .options_size = sizeof(struct options),
        .about = "A lock without a lease is free at once. The holder of a lease is told to stop,\n"
                 "and can no longer renew it. The lock is free when it is released or the lease\n"
                 "ends. Only root and the user that the node runs as may do this, through a node\n"
                 "on their own host. history shows who did it, and why.\n",
        .notes = "--json: broken, token, owner, free_in_ms.\n",
};

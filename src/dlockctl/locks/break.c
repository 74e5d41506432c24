#include "break.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "dlockctl/lease/waiting.h"
#include "locks.h"
#include "report/requests.h"

const char break_details[] =
        "\n"
        "A lease can no longer be renewed: its holder is told to stop, and the lock is\n"
        "free when it is released or the lease expires. A lock without a lease is free at\n"
        "once. Only root and the user that the node runs as may do this, through a node\n"
        "on their own host. history shows who did it, and why.\n"
        "\n"
        "  --reason TEXT           why you do it (up to 255 bytes); required\n"
        "  --token TOKEN           take away only the hold with this fencing token;\n"
        "                          required if several clients share the lock\n"
        "  --now                   end a lease at once; its lock-delay applies. Its\n"
        "                          holder goes on until it notices. Use this only if the\n"
        "                          holder is dead, or if the resource checks tokens.\n"
        "\n"
        "--json: broken, token, owner, free_in_ms.\n";

/* Only the leader knows how much of a lease is left. */
static uint64_t free_in_ms(const struct dlock_row *hold)
{
        return (hold->expires_ms >= 0 ? (uint64_t)hold->expires_ms : hold->ttl_ms) + hold->lock_delay_ms;
}

void break_print_when(const struct dlock_row *hold)
{
        char left[48];

        (void)printf("in %s%s, or earlier if its holder releases it", hold->expires_ms < 0 ? "up to " : "",
                     tool_duration(free_in_ms(hold), left));
}

/* A space, and the text as one word of a shell. */
static void print_word(const char *text)
{
        static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:@%+,-";
        const char *quote = *text && !text[strspn(text, plain)] ? "" : "'";
        char part[1024];

        (void)printf(" %s", quote);
        while (*text) {
                size_t size = strcspn(text, "'");

                (void)snprintf(part, sizeof(part), "%.*s%s", (int)size, text, text[size] ? "'\\''" : "");
                tool_print(stdout, part);
                text += size + (text[size] != 0);
        }
        (void)printf("%s", quote);
}

void break_print_command(const struct tool *tool, const struct dlock_row *hold, const char *indent)
{
        char delay[48];

        (void)printf("%sIf the holder is dead, free it now", indent);
        if (hold->lock_delay_ms > 0)
                (void)printf(" (a lock-delay of %s follows)", tool_duration(hold->lock_delay_ms, delay));
        (void)printf(":\n%s  dlockctl break --now --token %" PRIu64, indent, hold->token);
        if (tool->servers) {
                (void)printf(" --server");
                print_word(tool->servers);
        }
        (void)printf(" --reason");
        print_word(tool->reason ? tool->reason : "its holder is dead");
        (void)printf("%s", *hold->lock == '-' ? " --" : "");
        print_word(hold->lock);
        (void)printf("\n");
}

/* The state of the lock after a break. The answer to the break does not tell it. */
struct result {
        bool is_known;
        struct dlock_answer answer;
        const struct dlock_row *hold; /* the broken one, if it still holds the lock */
};

static struct result look_again(const struct tool *tool, const char *lock)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct result result = { .hold = NULL };
        const struct dlock_answer *answer = &result.answer;

        do {
                if (dlock_ask(tool->dlock, &request, &result.answer) < 0)
                        return result;
                for (size_t i = 0; i < answer->count; i++) {
                        request.after_token = answer->rows[i].token;
                        if (request.after_token == tool->token)
                                result.hold = &answer->rows[i];
                }
        } while (answer->more && request.after_token < tool->token);
        result.is_known = answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO;
        return result;
}

static void print_broken(const struct tool *tool, const char *lock)
{
        const struct result result = look_again(tool, lock);
        char words[80];

        tool_print(stdout, lock);
        if (result.is_known && result.answer.count == 0) {
                (void)printf(": %s, token %" PRIu64 " was broken\n", tool_free(&result.answer, words), tool->token);
                return;
        }
        (void)printf(": broken, token %" PRIu64 "; ", tool->token);
        if (result.hold) {
                (void)printf("it is free ");
                break_print_when(result.hold);
                (void)printf("\n");
                break_print_command(tool, result.hold, "");
        } else if (result.is_known) {
                (void)printf("now ");
                tool_print(stdout, result.answer.rows->owner);
                (void)printf("%s\n", result.answer.rows->holders > 1 ? " and others hold it" : " holds it");
        } else {
                (void)printf("dlockctl show tells when it is free\n");
        }
}

static void print_answer(const struct tool *tool, const struct dlock_answer *answer)
{
        char lock[DLOCK_NAME_MAX + 1];

        /* The next request overwrites the answer. */
        (void)snprintf(lock, sizeof(lock), "%s", answer->lock);
        if (answer->outcome == DLOCK_YES) {
                print_broken(tool, lock);
                return;
        }
        tool_print(stdout, lock);
        (void)printf(": not broken, %s\n", answer->owner ? "it is held under another token" : "nobody owns it");
}

static void put_answer(const struct tool *tool, const struct dlock_answer *answer)
{
        struct json_object *object = json_object_new_object();
        bool broken = answer->outcome == DLOCK_YES;
        struct result result = { .hold = NULL };
        char lock[DLOCK_NAME_MAX + 1];

        (void)snprintf(lock, sizeof(lock), "%s", answer->lock);
        json_object_object_add(object, "broken", json_object_new_boolean(broken));
        tool_json_cause(object, answer->cause);
        json_object_object_add(object, "token", tool_json_token(answer->token));
        json_object_object_add(object, "owner", broken ? NULL : tool_json_text(answer->owner));
        if (broken)
                result = look_again(tool, lock);
        json_object_object_add(object, "free_in_ms",
                               tool_json_token(result.hold ? free_in_ms(result.hold) : result.answer.free_in_ms));
        tool_put_json(object);
}

static int send_break(const struct tool *tool, const char *lock, struct dlock_answer *ret_answer)
{
        const struct dlock_request request =
                request_break(lock, tool->token, tool->now, tool->reason, (uint32_t)getppid());

        /* Nobody has it. */
        if (tool->token == 0) {
                *ret_answer = (struct dlock_answer){ .operation = DLOCK_OP_BREAK,
                                                     .outcome = DLOCK_NO,
                                                     .cause = DLOCK_CAUSE_NOT_HELD,
                                                     .lock = lock,
                                                     .reason = "",
                                                     .server = "" };
                return 0;
        }
        return waiting_ask(tool, &request, ret_answer);
}

/* -1: go on; else what to exit with. */
static int choose_token(struct tool *tool, const char *lock)
{
        struct tool_holds holds;
        int code = tool_open(tool);

        if (code == 0)
                code = tool_find_holds(tool, lock, NULL, &holds);
        if (code)
                return code;
        if (holds.count > 1)
                return tool_fail(EXIT_USAGE,
                                 "%s: %zu clients share this lock (tokens %s): choose one with --token TOKEN", lock,
                                 holds.count, holds.text);
        tool->token = holds.first;
        return -1;
}

int command_break(struct tool *tool, char **operands)
{
        int code;

        if (!tool->reason)
                return tool_fail(EXIT_USAGE, "missing --reason: expected dlockctl break --reason TEXT NAME");
        code = tool->token == 0 ? choose_token(tool, operands[0]) : -1;
        if (code >= 0)
                return code;
        return tool_ask(tool, operands[0],
                        &(struct tool_question){ .call = send_break, .print = print_answer, .put_json = put_answer });
}

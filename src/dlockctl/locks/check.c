#include <inttypes.h>
#include <string.h>

#include "dlockctl/lease/waiting.h"
#include "dlockctl/user_text.h"
#include "locks.h"

const char check_details[] =
        "\n"
        "Asks one node, which can be behind the cluster for a moment. If several clients\n"
        "share the lock, one of them is shown, with its user, host and note.\n"
        "\n"
        "  --consistent            include all earlier changes; needs a majority\n"
        "  --max-age TIME          exit with 3 if the node has not heard from the leader\n"
        "                          within TIME (up to 1h)\n"
        "  --mine                  exit with 0 only if you hold the lock\n"
        "  --token TOKEN           exit with 0 only if the hold with this token exists\n"
        "\n"
        "Nobody can acquire a lost lock before its lock-delay is over. The output shows\n"
        "how long that takes.\n"
        "--json: lock, owner, token, slots, holders, free_in_ms, index, leader_age_ms.\n";

/* The answer has come already, so the holder is not worth a long wait. */
#define HOLDER_MS 1000

/* The answer to a check has only the client id. It is invalid after this. */
static void print_holder(const struct tool *tool, const struct dlock_answer *checked)
{
        char lock[DLOCK_NAME_MAX + 1], who[USER_TEXT_SIZE], host[USER_TEXT_SIZE];
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .after_token = checked->token - 1, .limit = 1, .timeout_ms = HOLDER_MS };
        struct dlock_answer answer;

        (void)snprintf(lock, sizeof(lock), "%s", checked->lock);
        if (dlock_ask(tool->dlock, &request, &answer) < 0 || answer.outcome != DLOCK_YES || answer.count == 0 ||
            answer.rows->token != request.after_token + 1)
                return;
        (void)printf("; held by ");
        tool_print(stdout, user_text_format(answer.rows->user, user_text_host(answer.rows->host, answer.rows->host_verified, host), who));
        (void)printf("%s", *answer.rows->note ? ": " : "");
        tool_print(stdout, answer.rows->note);
}

/* Scripts read this line, so the holder follows at its end. */
void tool_print_check(const struct tool *tool, const struct dlock_answer *answer)
{
        char age[64], words[80], others[32], mode[24];

        tool_print(stdout, answer->lock);
        if (answer->owner) {
                (void)printf(": owner ");
                tool_print(stdout, answer->owner);
                (void)printf("%s%s", tool_others(answer->holders, others), tool_mode(answer->slots, mode));
                (void)printf(", token %" PRIu64, answer->token);
        } else {
                (void)printf(": %s", tool_free(answer, words));
        }
        (void)printf(" (as of entry %" PRIu64 ", %s)", answer->index, tool_age(answer->leader_age_ms, age));
        if (answer->owner)
                print_holder(tool, answer);
        (void)printf("\n");
}

static void put_answer(const struct tool *tool, const struct dlock_answer *answer)
{
        struct json_object *object = json_object_new_object();

        (void)tool;
        json_object_object_add(object, "lock", json_object_new_string(answer->lock));
        json_object_object_add(object, "owner", tool_json_text(answer->owner));
        json_object_object_add(object, "token", tool_json_token(answer->token));
        json_object_object_add(object, "slots", tool_json_slots(answer->owner != NULL, answer->slots));
        json_object_object_add(object, "holders", json_object_new_uint64(answer->owner ? answer->holders : 0));
        json_object_object_add(object, "free_in_ms", tool_json_token(answer->free_in_ms));
        json_object_object_add(object, "index", json_object_new_uint64(answer->index));
        json_object_object_add(object, "leader_age_ms", tool_json_age(answer->leader_age_ms));
        tool_put_json(object);
}

static int ask(const struct tool *tool, const char *lock, struct dlock_answer *ret_answer)
{
        const struct dlock_request request = { .operation = DLOCK_OP_CHECK, .lock = lock, .token = tool->token, .consistent = tool->consistent };

        if (tool->mine && !tool->client && dlock_set_client(tool->dlock, NULL) < 0)
                return -1;
        return waiting_ask(tool, &request, ret_answer);
}

/* An answer that is too old is none: it never looks like a fresh one. */
static int judge(const struct tool *tool, const struct dlock_answer *answer)
{
        const char *self = tool->mine ? dlock_get_client(tool->dlock) : NULL;
        char age[64];

        if (!tool->consistent && tool->max_age_ms >= 0 && (answer->leader_age_ms < 0 || answer->leader_age_ms > tool->max_age_ms))
                return tool_fail(EXIT_UNKNOWN, "%s: the answer of %s is too old (%s): use --consistent or another --server", answer->lock, answer->server,
                                 tool_age(answer->leader_age_ms, age));
        if (tool->token != 0 && answer->token != tool->token)
                return EXIT_NO;
        if (tool->mine)
                return self && answer->owner && strcmp(self, answer->owner) == 0 ? EXIT_YES : EXIT_NO;
        return answer->outcome == DLOCK_YES ? EXIT_YES : EXIT_NO;
}

int command_check(struct tool *tool, char **operands)
{
        return tool_ask(tool, operands[0], &(struct tool_question){ .call = ask, .print = tool_print_check, .put_json = put_answer, .judge = judge });
}

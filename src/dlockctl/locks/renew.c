#include <inttypes.h>
#include <string.h>

#include "dlockctl/lease/waiting.h"
#include "locks.h"
#include "own_holds.h"

struct options {
        uint32_t ttl_ms;
};

static void print_answer(const char *name, uint64_t token, const struct dlock_answer *answer)
{
        const char *refusal = name ? "not renewed, you hold no live lease on it" : "not renewed, it has ended";
        char life[96];

        tool_print(stdout, name ? name : phrase("%" PRIu64, token));
        (void)printf(": %s%s\n", answer->outcome == DLOCK_YES ? "renewed" : refusal, tool_life(answer, life));
}

static void put_answer(uint32_t ttl_ms, const struct dlock_answer *answer)
{
        struct json_object *object = JSON_OBJECT(JSON_BOOL("renewed", answer->outcome == DLOCK_YES));

        tool_json_cause(object, answer->cause);
        tool_json_life(object, ttl_ms, answer);
        tool_put_json(object);
}

/* Returns the id of this client's lease on the named lock, or else of the one with this token. 0: it has none.
 * Nodes cannot look up a token, so that takes the list of all locks. The list is never older than an earlier answer. */
static uint64_t find_lease(const struct tool *tool, const char *name, uint64_t token)
{
        char after[DLOCK_NAME_MAX + 1] = "";
        struct dlock_request request = { .operation = name ? DLOCK_OP_SHOW : DLOCK_OP_LIST, .lock = name, .after = after, .consistent = name != NULL };
        const char *self = dlock_get_client(tool->dlock);
        struct dlock_answer answer;
        uint64_t lease = 0;

        do {
                int code = tool_request(tool, &request, &answer);

                if (code > EXIT_NO)
                        tool_exit(code);
                for (size_t i = 0; i < answer.count; i++) {
                        const struct dlock_row *row = &answer.rows[i];

                        (void)snprintf(after, sizeof(after), "%s", row->lock);
                        request.after_token = row->token;
                        if (row->session == 0 || !self || strcmp(row->owner, self) != 0 || (!name && row->token != token))
                                continue;
                        if (name && own_holds_judge(tool, name, row->token, row->pid) != OWN_HOLDS_USABLE)
                                continue;
                        if (lease != 0 && lease != row->session)
                                tool_die(EXIT_USAGE, "several of your leases match: expected the id of one, such as %" PRIu64 " or %" PRIu64, lease, row->session);
                        lease = row->session;
                }
        } while (answer.more);
        return lease;
}

static int command_renew(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        const char *name = operands[0][strspn(operands[0], "0123456789")] ? operands[0] : NULL;
        struct dlock_request request = { .operation = DLOCK_OP_RENEW, .ttl_ms = options->ttl_ms };
        struct dlock_answer answer = { .outcome = DLOCK_NO, .cause = DLOCK_CAUSE_ENDED };
        uint64_t token = 0;
        int code;

        if (!name && !tool_parse_token(operands[0], &token))
                return tool_fail(EXIT_USAGE, "invalid token %s: expected a number from 1 to 2^53 - 1, as lock --ttl prints it", operands[0]);
        if (!tool->client && dlock_set_client(tool->dlock, NULL) < 0)
                return tool_call_failed(tool);
        /* A number is first taken as the id of a lease. That is also its token, unless the client has waited. */
        request.session = token;
        code = name ? EXIT_NO : tool_request(tool, &request, &answer);
        if (code == EXIT_NO && (request.session = find_lease(tool, name, token)) != 0)
                code = tool_request(tool, &request, &answer);
        if (tool_wants_json(tool, code, &answer))
                put_answer(request.ttl_ms, &answer);
        else if (code <= EXIT_NO)
                print_answer(name, token, &answer);
        return code;
}

static const struct command_option option_table[] = {
        OPTION({ "ttl", VALUE_DURATION, VALUE_IN(struct options, ttl_ms), TTL_RANGE }, "TIME",
               "the ttl of the lease, to print when it expires"),
};

const struct command renew_command = {
        COMMAND("renew", "NAME|TOKEN", 1, 1, "Renew a lease", command_renew, .opens = true, .changes = true, .complete = { complete_locks }),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "Give the name of the lock, or the token that lock --ttl printed. A number is\n"
                 "never read as a name. A lease that has ended cannot be renewed, and another\n"
                 "client may hold the lock. A script that has asked for the lock renews only its\n"
                 "own lease, not that of another script of the same user.\n",
        .notes = "--json: renewed, session, ttl_ms, deadline_boottime_ms.\n",
};

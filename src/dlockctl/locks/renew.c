#include <inttypes.h>

#include "dlockctl/lease/waiting.h"
#include "locks.h"

struct options {
        uint32_t ttl_ms;
};

static void print_answer(uint64_t token, const struct dlock_answer *answer)
{
        char life[96];

        (void)printf("%" PRIu64 ": %s%s\n", token, answer->outcome == DLOCK_YES ? "renewed" : "not renewed, it has ended", tool_life(answer, life));
}

static void put_answer(uint32_t ttl_ms, const struct dlock_answer *answer)
{
        struct json_object *object = JSON_OBJECT(JSON_BOOL("renewed", answer->outcome == DLOCK_YES));

        tool_json_cause(object, answer->cause);
        tool_json_life(object, ttl_ms, answer);
        tool_put_json(object);
}

static int command_renew(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct dlock_request request = { .operation = DLOCK_OP_RENEW, .ttl_ms = options->ttl_ms };
        struct dlock_answer answer;
        int code;

        if (!tool_parse_token(operands[0], &request.session))
                return tool_fail(EXIT_USAGE, "invalid token %s: expected a number from 1 to 2^53 - 1, as lock --ttl prints it", operands[0]);
        code = tool_request(tool, &request, &answer);
        if (tool_wants_json(tool, code, &answer))
                put_answer(request.ttl_ms, &answer);
        else if (code <= EXIT_NO)
                print_answer(request.session, &answer);
        return code;
}

static const struct command_option option_table[] = {
        OPTION({ "ttl", VALUE_DURATION, VALUE_IN(struct options, ttl_ms), TTL_RANGE }, "TIME",
               "the ttl of the lease, to print when it expires"),
};

const struct command renew_command = {
        COMMAND("renew", "TOKEN", 1, 1, "Renew a lease", command_renew, .opens = true, .changes = true),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "TOKEN is the number that lock --ttl printed. If you waited for the lock, give\n"
                 "the field \"session\" of lock --json instead. A lease that has ended cannot be\n"
                 "renewed, and another client may hold the lock.\n",
        .notes = "--json: renewed, session, ttl_ms, deadline_boottime_ms.\n",
};

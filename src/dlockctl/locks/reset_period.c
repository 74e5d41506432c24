#include <inttypes.h>
#include <unistd.h>

#include "locks.h"

const char reset_period_details[] =
        "\n"
        "The cluster forgets the last run that --once-per counts for lock NAME. So the\n"
        "next request with --once-per can acquire the lock now. A held lock stays held.\n"
        "Only root, the user of the nodes, and the user who acquired the lock can do\n"
        "this, and only through the Unix socket of a node.\n"
        "\n"
        "  --reason TEXT           why (up to 255 bytes); history shows it\n"
        "\n"
        "--json: reset, lock, owner, token.\n";

static void put_json(const char *lock, const char *owner, uint64_t token)
{
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "reset", json_object_new_boolean(token != 0));
        json_object_object_add(object, "lock", json_object_new_string(lock));
        json_object_object_add(object, "owner", tool_json_text(owner));
        json_object_object_add(object, "token", tool_json_token(token));
        tool_put_json(object);
}

static int tell(const struct tool *tool, const char *lock, const char *owner, uint64_t token)
{
        if (tool->json) {
                put_json(lock, owner, token);
        } else {
                tool_print(stdout, lock);
                (void)printf(token != 0 ? ": --once-per allows it again now\n" : ": no grant counts for --once-per\n");
        }
        return token != 0 ? EXIT_YES : EXIT_NO;
}

int command_reset_period(struct tool *tool, char **operands)
{
        struct dlock_request request = { .operation = DLOCK_OP_LAST_GRANT, .lock = operands[0], .consistent = 1 };
        char owner[DLOCK_CLIENT_MAX + 1] = "";
        struct dlock_answer answer;
        int code = tool_open(tool);

        if (code)
                return code;
        code = tool_request(tool, &request, &answer);
        /* A node of version 1.0.0 does not report such a grant. */
        if (code == EXIT_NO && tool_refuse_old_member(tool, 2))
                return EXIT_USAGE;
        if (code)
                return code == EXIT_NO ? tell(tool, operands[0], "", 0) : code;
        (void)snprintf(owner, sizeof(owner), "%s", answer.owner);
        request = (struct dlock_request){ .operation = DLOCK_OP_RESET_PERIOD, .lock = operands[0], .token = answer.token, .note = tool->reason, .pid = (uint32_t)getppid() };
        code = tool_request(tool, &request, &answer);
        return code ? code : tell(tool, operands[0], owner, request.token);
}

#include "cluster.h"

static void print_leader(const struct tool *tool, const char *name)
{
        _cleanup_members_ struct members *members = members_ask(tool->dlock);
        const struct member *member = members ? members_find(members, name) : NULL;

        if (member && *member->link.host_name)
                tool_say("%s is the leader now, until it stops; its host is %s", name, member->link.host_name);
        else
                tool_say("%s is the leader now, until it stops", name);
}

static int command_transfer(struct tool *tool, char **operands)
{
        struct dlock_answer answer;

        tool_require(tool_ask_node(tool, DLOCK_OP_TRANSFER, operands[0], &answer));
        if (tool->json)
                tool_put_json(JSON_OBJECT(JSON_STRING("leader", operands[0])));
        else
                print_leader(tool, operands[0]);
        return EXIT_YES;
}

const struct command transfer_command = {
        COMMAND("transfer", "NODE", 1, 1, "Make a node the leader", command_transfer, .opens = true, .changes = true,
                .complete = { complete_nodes }),
        .about = "The node first gets the whole log. Then it leads until it stops: leadership does\n"
                 "not go back to dlock-leader by itself. Requests wait in the meantime. Only root\n"
                 "and the user that a node runs as may do this, through a node on their own host.\n"
                 "--json: leader.\n",
};

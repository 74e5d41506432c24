#include "cluster.h"
#include "dlockctl/host/host.h"
#include "dlockctl/suggest.h"

static int command_transfer(struct tool *tool, char **operands)
{
        _cleanup_members_ struct members *members = members_ask(tool->dlock);
        const char *node = members ? host_name_node(members, suggest_host_name(members, operands[0])) : operands[0];
        const struct member *member = members ? members_find(members, node) : NULL;
        struct dlock_answer answer;

        tool_require(tool_ask_node(tool, DLOCK_OP_TRANSFER, node, &answer));
        if (tool->json)
                tool_put_json(JSON_OBJECT(JSON_STRING("leader", node)));
        else if (member && *member->link.host_name)
                tool_say("%s is the leader now, until it stops; its host is %s", node, member->link.host_name);
        else
                tool_say("%s is the leader now, until it stops", node);
        return EXIT_YES;
}

const struct command transfer_command = {
        COMMAND("transfer", "NODE", 1, 1, "Make a node the leader", command_transfer, .opens = true, .changes = true,
                .complete = { complete_nodes }),
        .about = "The command waits until the node is up to date and writes quickly. Other\n"
                 "requests wait only while it takes over. It then leads until it stops:\n"
                 "leadership does not go back to dlock-leader by itself. Only root and the user\n"
                 "that a node runs as may do this, through a node on their own host.\n"
                 "--json: leader.\n",
};

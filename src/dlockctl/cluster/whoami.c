#include "cluster.h"

static int command_whoami(struct tool *tool, _unused_ char **operands)
{
        char cluster[37] = "";
        const char *client;

        if (tool->client && !*tool->client)
                return tool_fail(EXIT_USAGE, "empty --client: expected an id, or no --client, because the leader assigns a new id only with a request");
        if (!tool->client && dlock_set_client(tool->dlock, NULL) < 0)
                return tool_call_failed(tool);
        client = dlock_get_client(tool->dlock);
        if (tool->json) {
                (void)dlock_get_cluster(tool->dlock, cluster, sizeof(cluster));
                tool_put_json(JSON_OBJECT({ "client", tool_json_text(client) }, { "cluster", tool_json_text(cluster) }));
        } else {
                tool_print_line(client);
        }
        return EXIT_YES;
}

const struct command whoami_command = {
        COMMAND("whoami", "", 0, 0, "Show your client id", command_whoami, .title = "This client", .opens = true),
        .about = "Makes an id if this user has none on this host. --json: client, cluster.\n",
};

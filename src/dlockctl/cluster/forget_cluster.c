#include "cluster.h"

static int command_forget_cluster(struct tool *tool, _unused_ char **operands)
{
        char cluster[37] = "";

        /* Whatever the file holds, it is to go. */
        (void)dlock_get_cluster(tool->dlock, cluster, sizeof(cluster));
        if (dlock_forget_cluster(tool->dlock) < 0)
                return tool_call_failed(tool);
        if (tool->json) {
                tool_put_json(JSON_OBJECT({ "forgotten", tool_json_text(cluster) }));
        } else if (*cluster) {
                (void)printf("cluster %s is forgotten\n", cluster);
        } else {
                (void)printf("no cluster was known\n");
        }
        return EXIT_YES;
}

const struct command forget_cluster_command = {
        COMMAND("forget-cluster", "", 0, 0, "Forget which cluster your locks are in", command_forget_cluster, .opens = true),
        .about = "dlockctl remembers the first cluster that answers at an address, and refuses all\n"
                 "others there. This command forgets all addresses. --json: forgotten.\n",
};

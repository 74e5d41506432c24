/* join_end.c - stops, disables and renames old nodes, and notes enough to undo that.
 *
 * A function that returns an int returns 0 (EXIT_YES), or the exit status after a message. */
#include "join_end.h"

#include <errno.h>
#include <string.h>

#include "base/os/retire_state.h"
#include "dlockctl/host/systemctl.h"
#include "join_clients.h"

/* The changes that join has made to one node. */
struct undo {
        const char *stopped[3]; /* those of its two sockets and its service that were active */
        size_t stopped_count;
        bool must_enable;
        const char *kept; /* where its state is now, or NULL if that was not moved */
};

/* --- before the new node is made --- */

static int stop_node(const struct local_node *node, struct undo *undo)
{
        const struct units units = units_of(node->number);

        if (node_is_listening(units.clients))
                undo->stopped[undo->stopped_count++] = units.clients;
        if (node_is_listening(units.peers))
                undo->stopped[undo->stopped_count++] = units.peers;
        if (node->runs)
                undo->stopped[undo->stopped_count++] = units.service;
        return units_stop(node->number);
}

/* The node is disabled before its state is moved. Otherwise a boot could start it empty, and it might create a cluster.
 */
static int end_stopped_node(const struct local_node *node, struct undo *undo)
{
        char kept[RETIRE_STATE_PATH_BYTES];

        undo->must_enable = units_is_enabled(node->number);
        const int code = units_end(node->number, /* directory= */ NULL, /* spared= */ NULL);
        if (code != EXIT_YES || !node->directory)
                return code;

        const int r = retire_state_directory(node->directory, /* spared= */ NULL, "before-join", kept);
        if (r == 0)
                undo->kept = phrase("%s", kept);
        else if (r != -ENOENT)
                tool_warn("cannot move %s away: %s", node->directory, strerror(-r));
        units_sync();
        return EXIT_YES;
}

static int clear_way(const struct join_plan *plan, struct undo undos[UNITS_NODES])
{
        int code = EXIT_YES;

        for (unsigned number = 0; number < UNITS_NODES && code == EXIT_YES; number++) {
                const struct join_old_node *node = &plan->nodes[number];

                if (node->fate == JOIN_STOP_FIRST || node->fate == JOIN_END_FIRST)
                        code = stop_node(&node->found, &undos[number]);
                if (code == EXIT_YES && node->fate == JOIN_END_FIRST)
                        code = end_stopped_node(&node->found, &undos[number]);
        }
        return code;
}

/* --- if none was made --- */

/* Returns false, after a message, if the node has not got its state back. */
static bool bring_node_back(const struct local_node *node, const struct undo *undo)
{
        const char *service = units_of(node->number).service;
        const int r = undo->kept ? retire_state_undo(node->directory, undo->kept) : 0;

        if (r < 0) {
                tool_warn("%s stays disabled, because its state cannot be moved back from %s: %s", service, undo->kept,
                          strerror(-r));
                return false;
        }
        if (undo->must_enable)
                (void)SYSTEMCTL("enable", service);
        for (size_t i = 0; i < undo->stopped_count; i++)
                (void)SYSTEMCTL("start", undo->stopped[i]);
        return true;
}

static void bring_nodes_back(const struct join_plan *plan, const struct undo undos[UNITS_NODES])
{
        bool are_all_back = true;

        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (!bring_node_back(&plan->nodes[number].found, &undos[number]))
                        are_all_back = false;
        if (are_all_back)
                join_clients_cancel_restart(plan);
        units_sync();
}

struct join_member join_end_and_make_member(const struct join_request *request, const struct join_plan *plan)
{
        struct undo undos[UNITS_NODES] = { 0 };
        const char *output = "";

        join_clients_plan_restart(plan);
        int r = clear_way(plan, undos);
        if (r == 0)
                r = join_dlockd_make_member(request, &output);
        if (r != 0)
                bring_nodes_back(plan, undos);
        node_require_success(r);

        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (undos[number].kept)
                        tool_warn("disabled %s, and kept its state directory as %s", units_of(number).service,
                                  undos[number].kept);
        return join_dlockd_describe_made(output);
}

/* --- when the host has its member --- */

void join_end_others(const struct join_plan *plan, const struct join_member *member, const char *member_directory)
{
        for (unsigned number = 0; number < UNITS_NODES; number++) {
                const struct join_old_node *node = &plan->nodes[number];

                if (node->fate == JOIN_STAYS || number == member->number)
                        continue;

                /* A node that clear_way() has ended is only disabled once more. */
                const bool is_renamed = node->fate == JOIN_END_FIRST && member->origin == JOIN_NEW_NODE;
                tool_require(units_end(number, is_renamed ? NULL : node->found.directory, member_directory));
        }
}

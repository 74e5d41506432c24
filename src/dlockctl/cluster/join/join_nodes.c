/* join_nodes.c - decides which node of this host is kept when the host joins a cluster, and ends the others.
 *
 * choose_fate() decides by the node's "standing", which is what the inviting cluster says of its key. Where that is not
 * enough, it uses the "activity", which is what the node says of itself. An "idle" node runs, but is in no cluster. */
#include "join_nodes.h"

#include <string.h>

#include "join_dlockd.h"
#include "join_probe.h"

/* --- deciding about one node --- */

static enum join_fate choose_fate_of_stranger(enum activity activity)
{
        if (activity == ACTIVITY_STOPPED)
                return JOIN_END_LATER;
        /* It serves nobody, and may listen on the address that the new node needs. */
        if (activity == ACTIVITY_IDLE)
                return JOIN_STOP_FIRST;
        /* It serves another cluster, so only a person may end it. */
        return JOIN_STAYS;
}

static enum join_fate choose_fate(enum standing standing, enum activity activity)
{
        switch (standing) {
        case STANDING_MEMBER:
        case STANDING_MOVED: /* a member that needs a new address */
                /* An idle node only has the key of a member, so a new node must take its place. */
                return activity == ACTIVITY_IDLE ? JOIN_STOP_FIRST : JOIN_STAYS;

        case STANDING_HALF_JOINED:
                /* An interrupted join has made it with this code. Using the code again finishes that join. */
                return JOIN_STAYS;

        case STANDING_REPLACED:
        case STANDING_OLD_CLUSTER: /* the inviting cluster was restored or recovered from the node's own */
                /* The new node takes its place, and may need its address. */
                return JOIN_STOP_FIRST;

        case STANDING_REMOVED:
        case STANDING_COPY:
                /* It can never take part again, so nothing is lost if the code is then refused. */
                return JOIN_END_FIRST;

        case STANDING_STRANGER:
        case STANDING_KEYLESS:
        case STANDING_EMPTY:
                /* The inviting cluster does not know it. */
                break;
        }
        return choose_fate_of_stranger(activity);
}

/* Most codes admit any node. Returns true if this one is meant for the given node. */
static bool is_code_for_node(const struct join_request *request, const struct local_node *node)
{
        if (node->standing == STANDING_HALF_JOINED)
                return true;

        /* A node with a damaged database makes a "successor code", with which a new node can replace it. */
        const bool needs_successor = node->standing == STANDING_REPLACED || node->standing == STANDING_REMOVED;
        return request->is_successor_code && needs_successor;
}

/* --- nodes that must not simply be ended --- */

/* A stopped node may only seem to have no key, because systemd passes it the key at its start. It may be a member
 * then, so it must not be ended. */
static void refuse_if_key_is_hidden(const struct local_node *node)
{
        const char *unit = units_of(node->number).service;

        if (!node->runs && join_probe_has_key_credential(node))
                tool_die(EXIT_USAGE,
                         "%s is stopped, and gets its key from systemd: run \"systemctl start %s\" if it "
                         "is in this cluster, or else remove its credential; then run this command again",
                         unit, unit);
}

/* If the old cluster still has a majority, the restored one may be only a copy for staging. So a person must agree
 * before such a node is ended (SAFETY.md B4). */
static bool needs_consent(const struct local_node *node, enum activity activity)
{
        return node->standing == STANDING_OLD_CLUSTER && activity == ACTIVITY_WORKS;
}

/* Warns, and exits unless the user has agreed before or agrees now. */
static void require_consent(const struct tool *tool, const struct local_node *node, bool has_agreed)
{
        tool_warn(
                "this ends %s, whose cluster still has a majority; "
                "the cluster of this code was restored or recovered from it",
                units_of(node->number).service);
        tool_require(host_ask_to_go_on(tool, has_agreed));
}

/* --- making the plan --- */

/* Of several members, the command goes on with the first running one, or else with the first stopped one. */
static bool is_best_member_so_far(const struct join_plan *plan, const struct local_node *node)
{
        if (node->standing != STANDING_MEMBER && node->standing != STANDING_MOVED)
                return false;
        if (!plan->has_member)
                return true;

        return plan->member.origin == JOIN_STOPPED_MEMBER && node->runs;
}

static void add_to_plan(struct join_plan *plan, const struct local_node *node, enum join_fate fate)
{
        plan->nodes[node->number] = (struct join_old_node){ .fate = fate, .directory = node->directory };

        if (fate == JOIN_STAYS && is_best_member_so_far(plan, node)) {
                plan->has_member = true;
                plan->member = join_dlockd_describe_member(node);
        }
}

/* Sets what one node shows about the code and the whole host. */
static void note_findings(struct join_plan *plan, const struct join_request *request, const struct local_node *node,
                          const char *local_cluster)
{
        if (is_code_for_node(request, node))
                plan->is_code_for_one_node = true;
        if (node->standing == STANDING_OLD_CLUSTER && strcmp(node->own_cluster, local_cluster) == 0)
                plan->replaces_local_cluster = true;
        if (node->standing == STANDING_COPY)
                plan->is_clone = true;
        if (plan->inviting_cluster[0] == '\0')
                plan->inviting_cluster = node->inviting_cluster;
}

struct join_plan join_nodes_plan(const struct join_request *request, const char *local_cluster)
{
        struct join_plan plan = { .inviting_cluster = "" };
        bool has_agreed = request->has_yes; /* one yes counts for all nodes */

        for (unsigned number = 0; number < UNITS_NODES; number++) {
                if (!units_may_run(number))
                        continue;

                struct local_node node = join_dlockd_examine(request, number);
                const enum activity activity = join_probe_activity(request->tool, &node);

                /* If node 0 has turned out to be a copy, that helps to recognize the later nodes as copies. */
                if (join_probe_is_hidden_copy(&node, plan.is_clone))
                        node.standing = STANDING_COPY;

                if (node.standing == STANDING_KEYLESS)
                        refuse_if_key_is_hidden(&node);
                if (needs_consent(&node, activity)) {
                        require_consent(request->tool, &node, has_agreed);
                        has_agreed = true;
                }

                add_to_plan(&plan, &node, choose_fate(node.standing, activity));
                note_findings(&plan, request, &node, local_cluster);
        }
        return plan;
}

bool join_nodes_keep_member(const struct join_plan *plan)
{
        /* If the code is meant for one node, it does not help that another one is a member. That one is left alone. */
        return plan->has_member && !plan->is_code_for_one_node;
}

/* --- carrying it out --- */

void join_nodes_clear_way(const struct join_plan *plan)
{
        for (unsigned number = 0; number < UNITS_NODES; number++) {
                const struct join_old_node *node = &plan->nodes[number];

                if (node->fate == JOIN_STOP_FIRST)
                        tool_require(units_stop(number));
                else if (node->fate == JOIN_END_FIRST)
                        tool_require(units_end(number, node->directory, /* spared= */ NULL));
        }
}

void join_nodes_end_others(const struct join_plan *plan, const struct join_member *member, const char *member_directory)
{
        for (unsigned number = 0; number < UNITS_NODES; number++) {
                const struct join_old_node *node = &plan->nodes[number];

                if (node->fate == JOIN_STAYS || number == member->number)
                        continue;

                /* A node that join_nodes_clear_way() has ended is only disabled once more. */
                const bool is_renamed = node->fate == JOIN_END_FIRST && member->origin == JOIN_NEW_NODE;
                tool_require(units_end(number, is_renamed ? NULL : node->directory, member_directory));
        }
}

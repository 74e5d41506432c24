/* join_consent.c - decides which old nodes need a person's consent, and says what their end costs.
 *
 * A node's "twin" is a node on another host that has the same key. Nothing in their files says which of them is the
 * original. So a node counts as the original, unless something shows that it is the copy.
 *
 * "facts" are the lines of join_probe_read_facts(). They are "" if the database cannot be read. */
#include "join_consent.h"

#include <inttypes.h>
#include <string.h>

#include "base/text.h"

/* An ordinary clone still has the address of its original in its settings, and the original answers there. */
static bool has_address_of_twin(const struct local_node *node)
{
        return node->twin_address[0] != '\0' && strcmp(node->twin_address, node->address) == 0;
}

/* The followers of a cloned test cluster listen on loopback. The node of dlock-leader stands for them. */
static bool follows_copied_leader(const struct join_plan *plan, const struct local_node *node)
{
        const bool is_loopback_follower = node->number != JOIN_LEADER_UNIT && text_after(node->address, "127.");

        return is_loopback_follower && plan->nodes[JOIN_LEADER_UNIT].has_own_log;
}

/* Returns true if the node's own fellow members have answered for the inviting cluster, and it can have granted nothing
 * without them. They have taken its twin for the member then, and have all its locks. */
static bool is_left_out_by_own_cluster(const struct join_old_node *node, const char *facts)
{
        const char *addresses = phrase(" %s ", fields_get(facts, "addresses"));
        const bool needs_others = strcmp(fields_get(facts, "only_voter"), "0") == 0;

        if (node->activity == ACTIVITY_WORKS || !needs_others)
                return false;
        return strstr(addresses, phrase(" %s ", node->found.contact_address)) != NULL;
}

static const char *describe_loss(const char *facts)
{
        if (facts[0] == '\0')
                return "its locks, rules and runs of jobs";
        return phrase("its locks (%" PRIu64 " held), rules and runs of jobs", fields_get_number(facts, "locks"));
}

/* Returns true if it has warned. */
static bool warn_if_maybe_original(const struct join_plan *plan, const struct join_old_node *node)
{
        const struct local_node *found = &node->found;

        if (!node->has_own_log || has_address_of_twin(found) || follows_copied_leader(plan, found))
                return false;

        /* A witness has no socket, and dlockd prints no facts for it. */
        const char *facts = found->socket ? join_probe_read_facts(found->number) : "";
        if (is_left_out_by_own_cluster(node, facts))
                return false;

        tool_warn("this ends %s, which may be the original, while the cluster of this code runs on its clone",
                  units_of(found->number).service);
        tool_warn("%s will be lost: a held lock can be granted again, and tokens can fall", describe_loss(facts));
        tool_warn(JOIN_ADVICE_FOR_ORIGINAL);
        return true;
}

/* Returns true if it has warned. */
static bool warn_if_old_cluster_works(const struct join_old_node *node)
{
        const bool works = node->found.standing == STANDING_OLD_CLUSTER && node->activity == ACTIVITY_WORKS;

        if (works)
                tool_warn(
                        "this ends %s, whose cluster still has a majority; "
                        "the cluster of this code was restored or recovered from it",
                        units_of(node->found.number).service);
        return works;
}

void join_require_consent(const struct join_request *request, const struct join_plan *plan)
{
        bool has_warned = false;

        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (warn_if_old_cluster_works(&plan->nodes[number]) ||
                    warn_if_maybe_original(plan, &plan->nodes[number]))
                        has_warned = true;
        /* One yes counts for all nodes, also the one that has ended a test cluster. */
        if (has_warned)
                tool_require(host_ask_to_go_on(request->tool, request->has_yes || plan->ends_trial));
}

/* problems_cluster.c - adds the problems that affect all locks: no node answers, the node has no majority or is no
 * member, or the cluster grants nothing yet. report/problems.c calls these functions with the answers that it has
 * collected.
 *
 * PROBLEM(kind, subject, advised command) makes a problem, and problems_add lists it. With may_heal, it may still end
 * by itself, so the alarm waits. */
#include <string.h>

#include "base/text.h"
#include "report/no_leader.h"
#include "report/problems_internal.h"

/* An election takes a few seconds at most. */
#define ELECTION_MS 10000
/* After a network cut, an idle link still counts as connected for up to 6 s.
 * A write in that time can add another 6 s (net/stream.c). */
#define DEAD_LINK_MS 15000

/* Returns a listed trouble of a node's systemd unit on this host, or NULL. It prefers the service to its sockets,
 * because the trouble of the service says more. */
static const struct problem *find_node_trouble(const struct problems *problems)
{
        const struct problem *found = NULL;

        for (const struct problem *problem = problems->all; problem < problems->all + problems->count; problem++)
                if ((text_after(problem->subject, "dlock-leader") || text_after(problem->subject, "dlock-follower")) &&
                    (!found || strstr(problem->subject, ".service/")))
                        found = problem;
        return found;
}

/* A request has failed for this reason. If no node has answered at all (problems->status is NULL), the reason advises
 * starting one. That does not help if the node's unit is in trouble, so the advice for that trouble is given
 * instead. */
void problems_find_unknown(struct problems *problems, const char *reason)
{
        const struct problem *cause = problems->status ? NULL : find_node_trouble(problems);
        struct problem problem = PROBLEM(PROBLEM_UNKNOWN, PROBLEM_CLUSTER, "dlockctl members");

        if (!problems->status)
                problem.command = cause ? cause->command : "systemctl status 'dlock-*'";
        problems_add(problems, problem, "It is not known whether all is well: %s", cause ? "no node answers" : reason);
}

void problems_find_no_majority(struct problems *problems)
{
        const struct dlock_status *status = problems->status->status;
        struct problem problem = PROBLEM(PROBLEM_NO_MAJORITY, PROBLEM_CLUSTER, "dlockctl status --verbose");
        const struct members *members = problems->members ? problems->members : &members_none;
        const char *missing = members_name_missing(members), *stall = no_leader_find_stall(status, members);
        /* The missing voters are to blame, unless a majority is connected without them. Only then does
         * no_leader_explain name another cause. */
        const char *other_cause = *missing ? no_leader_explain(status, members) : NULL;
        const char *old_voters = no_leader_find_old_voters(members);

        if (status->leader_age_ms >= 0)
                problem.since_wall_ms = problems_wall_ms_before((uint64_t)status->leader_age_ms);
        if (old_voters) {
                /* The old voters may have a majority of their own. */
                problem.command = "dlockctl members";
                problems_add(problems, problem, "No majority: no lock can be acquired and no job runs at %s. %s",
                             members_label(members, status->node), old_voters);
        } else if (*missing && !other_cause) {
                /* The missing voters may have a majority of their own, so the sentence speaks only of this node. */
                problem.may_heal = status->leader_age_ms >= 0 && status->leader_age_ms < ELECTION_MS;
                /* The list of members says whom the node misses. Only its journal says why, such as for a wrong key. */
                problem.command = "dlockctl members; " JOURNAL_COMMAND;
                problems_add(problems, problem,
                             "No majority: %s does not reach %s, so no lock can be acquired and no job runs there",
                             members_label(members, status->node), missing);
        } else if (stall) {
                /* Enough voters are connected, but nothing is committed, as when a disk hangs. The leader may still be
                 * heard, so a low leader_age_ms is no sign of an election, and no reason for may_heal. */
                problem.command = JOURNAL_COMMAND;
                problems_add(problems, problem, "No majority: %s, so no lock can be acquired or released", stall);
        } else {
                problem.may_heal = status->leader_age_ms >= 0 && status->leader_age_ms < DEAD_LINK_MS;
                problems_add(problems, problem, "No majority: enough voters are connected, but have elected no leader");
        }
}

void problems_find_no_member(struct problems *problems)
{
        const struct dlock_status *status = problems->status->status;
        const char *command = problems->members->needs_invite ? phrase("dlockctl invite %s", status->node)
                                                              : no_leader_find_end_command(status);
        const struct problem problem =
                PROBLEM(PROBLEM_NO_MEMBER, status->node, command ?: "systemctl status 'dlock-*'");

        problems_add(problems, problem, "%s", no_leader_describe_outsider(status, problems->members));
}

/* After a restore or a recovery, the cluster grants no locks until the old leases have expired. That ends by itself.
 * The alarm could not report it anyway, because it needs a lock to send a message. */
void problems_find_no_grants(struct problems *problems)
{
        struct problem problem = PROBLEM(PROBLEM_NO_GRANTS, PROBLEM_CLUSTER, "man dlock-operations");
        const char *reason = problems->members->no_grants;

        problem.may_heal = true;
        problems->seen[TOPIC_GRANTS] = true;
        if (reason && *reason)
                problems_add(problems, problem, "No lock can be acquired yet: %s", reason);
}

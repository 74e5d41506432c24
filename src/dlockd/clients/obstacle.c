#include "dlockd/clients/obstacle.h"

#include <stdio.h>

#include "dlockd/daemon.h"

#define WRITE_REASON(result, ...) (void)snprintf((result)->reason, sizeof((result)->reason), __VA_ARGS__)

/* Returns the words that follow the name of the voter, or NULL if this node knows of no fault. */
static const char *find_fault(const struct daemon *daemon, uint64_t voter)
{
        if (progress_is_disk_hung(daemon, voter))
                return "has a disk that hangs";
        if (absence_ms(daemon, voter) > 0)
                return "does not answer the leader";
        if (!progress_is_working(daemon, voter))
                return "has a damaged map of locks";
        return NULL;
}

/* The usual reason also blames the majority, which would be wrong here. */
static void explain_timeout(const struct daemon *daemon, struct wire_result *result)
{
        if (progress_can_commit(daemon))
                WRITE_REASON(result,
                             "the leader was still waiting for a voter, or for another change; "
                             "the request may still take effect");
}

void obstacle_explain_transfer(const struct daemon *daemon, uint64_t node, enum admin_outcome outcome,
                               struct wire_result *result)
{
        if (outcome == ADMIN_LATER)
                explain_timeout(daemon, result);
        if (outcome != ADMIN_NOT_CAUGHT_UP || node == 0)
                return;

        const char *fault = find_fault(daemon, node);

        if (!fault)
                fault = "does not answer the leader, writes too slowly, is catching up, is shutting down, "
                        "or has just failed to take over";
        WRITE_REASON(result, "%s has not taken over, because it %s", daemon_node_name(daemon, node), fault);
}

/* Old libraries recognize this refusal by its first words (libdlock/cause.c). */
static void explain_lack_of_voters(const struct daemon *daemon, uint64_t removed, struct wire_result *result)
{
        const struct raft_configuration *configuration = raft_configuration(replica_raft(daemon->replica));

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];

                if (member->standing != RAFT_VOTER || member->id == removed)
                        continue;

                const char *fault = find_fault(daemon, member->id);

                if (fault) {
                        WRITE_REASON(result, "too few of the other voters work to continue without this one: %s %s",
                                     member->name, fault);
                        return;
                }
        }
}

void obstacle_explain_removal(const struct daemon *daemon, uint64_t node, enum admin_outcome outcome,
                              struct wire_result *result)
{
        if (outcome == ADMIN_LATER)
                explain_timeout(daemon, result);
        else if (outcome == ADMIN_NO_MAJORITY_LEFT)
                explain_lack_of_voters(daemon, node, result);
        else if (outcome == ADMIN_NOT_CAUGHT_UP)
                WRITE_REASON(result, "this node leads, and is still a member, because no other voter has taken over");
}

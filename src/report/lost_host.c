/* lost_host.c - finds out whether the host of a lock's holder is away, or was removed from the cluster. */
#include "report/lost_host.h"

#include <inttypes.h>
#include <string.h>

#include "format/principal.h"
#include "report/job_words.h"

/* The holds of a guest have the name of its node. */
static const char *name_in_holds(const struct member *member)
{
        return member->link.guest ? member->name : member->link.host_name;
}

/* A host is here while any of its nodes answers. A host without a node counts as removed only if the hosts of all
 * members are known (ADD-ONS.md O12).
 *
 * hold->host_verified has three values:
 * - 0: the client has only claimed the name of its host.
 * - 1: the client asked a node on its own host, which proves that the host had a node then.
 * - DLOCK_HOST_REMOVED: the same, and that node was removed since. */
struct lost_host lost_host_find(const struct members *members, const struct dlock_row *hold)
{
        bool knows_all = members->count > 0, has_node = false;
        uint64_t absent_ms = UINT64_MAX;

        /* A lease ends by itself, so its host does not matter. If a local user's host is not verified, the node's
         * socket was forwarded to another machine, of which the cluster knows nothing (ADD-ONS.md Y9). */
        if (hold->session != 0 || !*hold->host || (!hold->host_verified && principal_is_local(hold->user)))
                return (struct lost_host){ .presence = PRESENCE_HERE };
        if (hold->host_verified == DLOCK_HOST_REMOVED)
                return (struct lost_host){ .presence = PRESENCE_REMOVED };
        for (const struct member *member = members->all; member < members->all + members->count; member++) {
                knows_all = knows_all && *name_in_holds(member);
                if (strcmp(name_in_holds(member), hold->host) != 0)
                        continue;
                if (member_answers(member))
                        return (struct lost_host){ .presence = PRESENCE_HERE };
                has_node = true;
                absent_ms = MIN(absent_ms, member->link.absent_ms);
        }
        if (!has_node)
                return (struct lost_host){ .presence = knows_all && hold->host_verified ? PRESENCE_REMOVED
                                                                                        : PRESENCE_HERE };
        /* A client that got the lock through another host's node has shown that its own host was up then. */
        if (!hold->host_verified)
                absent_ms = MIN(absent_ms, hold->held_ms);
        if (absent_ms < LIMIT_AWAY_MS)
                return (struct lost_host){ .presence = PRESENCE_MISSING };
        return (struct lost_host){ PRESENCE_AWAY, absent_ms };
}

const char *lost_host_describe(struct lost_host lost, const struct dlock_row *hold)
{
        if (lost.presence == PRESENCE_AWAY)
                return phrase("%s has been away for %s", hold->host, jobs_span(lost.absent_ms));
        if (lost.presence != PRESENCE_REMOVED)
                return NULL;
        /* A host that is no guest is known only by its name, so it may just have been renamed. */
        return phrase("%s was removed from the cluster%s", hold->host,
                      hold->host_verified == DLOCK_HOST_REMOVED ? "" : " or renamed");
}

const char *lost_host_break_command(const struct dlock_row *hold)
{
        return phrase("dlockctl break --token %" PRIu64 " --reason lost %s", hold->token, jobs_quote(hold->lock));
}

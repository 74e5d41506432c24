/* process.c - tells a member that has restarted or moved from a copy of it. Begin at replica_meet(). */
#include "replica/process.h"

#include <string.h>

#include "base/parse.h"
#include "replica/internal.h"

/* A process at another address must wait this long. This node dials the member's known address every second, so a
 * member that still runs there links first. */
#define MOVE_MS 3000
/* If a host crashes, its link can seem to be up for this long. The member may restart in that time. So a new process at
 * home is told to wait for this long, and is refused only if the old link is still up then. */
#define DEAD_LINK_MS 6000
/* A process that is known to be a copy must wait this long after the member's link has ended, so that the member has
 * time to restart. */
#define COPY_MS 60000

/* Returns the record of this member, or NULL if it has none and all records belong to linked members. */
static struct member_process *find_or_add_process(struct replica *replica, uint64_t node)
{
        struct member_process *unused = NULL, *oldest = NULL;

        for (struct member_process *one = replica->processes; one < replica->processes + LIMIT_MEMBERS; one++) {
                if (one->node == node)
                        return one;
                if (one->node == 0 && !unused)
                        unused = one;
                if (!raft_is_linked(replica->raft, one->node) && (!oldest || one->unlinked_ms < oldest->unlinked_ms))
                        oldest = one;
        }
        /* Another member's record is the last resort: that member may just have been accepted, and be about to link. */
        struct member_process *process = unused ?: oldest;
        if (process)
                *process = (struct member_process){ .node = node };
        return process;
}

void replica_process_gone(struct replica *replica, uint64_t node)
{
        struct member_process *process = find_or_add_process(replica, node);

        if (process)
                process->unlinked_ms = replica->now;
}

/* A copy of a database is usually started at another address, while a member usually restarts at its own. If the
 * addresses cannot be compared, the process counts as being at home. The parameter "says" is the address that the
 * process gives for itself, or "". The parameter "host" is the IP address that it connects from. */
bool replica_is_at_home(const struct replica *replica, uint64_t node, const char *says, const char *host)
{
        const char *known = replica_address(replica, node);
        struct address address;

        if (!known)
                return true;
        if (says[0] != '\0')
                return strcmp(known, says) == 0;
        /* The parameter "host" can be compared only with a numeric address, because this module cannot resolve
         * names. */
        if (!address_parse(known, 0, &address) || !address_is_numeric(&address))
                return true;
        return strcmp(address.host, host) == 0;
}

/* The stray is surely a copy if it first asked long before the member's link ended, because both
 * processes then ran at the same time. A shorter overlap proves nothing: after a crash, the old link can seem to be up
 * for DEAD_LINK_MS while the restarted member already asks. The factor 2 is a margin. */
static bool is_stray_a_copy(const struct member_process *process)
{
        return process->stray.first_asked_ms + 2 * DEAD_LINK_MS < process->unlinked_ms;
}

/* Records that a new process has asked. Several may ask to be the same member, but only one can be the stray. A process
 * at home always becomes the stray. Any other does so only if the present stray has stopped asking, or is a copy. */
static void update_stray(const struct replica *replica, struct member_process *process, struct id128 run, bool at_home)
{
        const bool is_stray_gone =
                id128_is_null(process->stray.run) || replica->now - process->stray.last_asked_ms >= MOVE_MS;

        if (id128_equal(process->stray.run, run)) {
                process->stray.last_asked_ms = replica->now;
        } else if (at_home || is_stray_gone || is_stray_a_copy(process)) {
                process->stray = (struct stray_process){
                        .run = run,
                        .first_asked_ms = replica->now,
                        .last_asked_ms = replica->now,
                };
        }
}

/* True if an unlinked member seems to have moved to the address of the process with this run id. */
static bool has_member_moved(const struct replica *replica, const struct member_process *process, struct id128 run)
{
        const bool has_waited =
                id128_equal(process->stray.run, run) && replica->now - process->stray.first_asked_ms >= MOVE_MS;
        const uint64_t without_link_ms = replica->now - process->unlinked_ms;

        return has_waited && without_link_ms >= (is_stray_a_copy(process) ? COPY_MS : MOVE_MS);
}

/* No process is linked as the member. */
static enum replica_meeting judge_successor(const struct replica *replica, const struct member_process *process,
                                            struct id128 run, bool at_home)
{
        if (at_home || has_member_moved(replica, process, run))
                return REPLICA_MEET;
        return REPLICA_WAIT;
}

/* Another process is linked as the member. */
static enum replica_meeting judge_rival(const struct replica *replica, const struct member_process *process,
                                        bool at_home, bool linked_at_home)
{
        if (!at_home)
                return REPLICA_REFUSE;
        if (!linked_at_home)
                return REPLICA_REPLACE;
        /* Both are at home, so the old link may be dead. The new process is the stray, because it is at home. */
        if (replica->now - process->stray.first_asked_ms < DEAD_LINK_MS)
                return REPLICA_WAIT;
        return REPLICA_REFUSE;
}

/* Decides whether the process with this run id may act as the member "node". at_home is about that process, and
 * linked_at_home is about the process that is linked now, if there is one. REPLICA_MEET accepts the process.
 * REPLICA_REPLACE tells the caller to disconnect the linked process first. */
enum replica_meeting replica_meet(struct replica *replica, uint64_t node, struct id128 run, bool at_home,
                                  bool linked_at_home)
{
        struct member_process *process = find_or_add_process(replica, node);
        enum replica_meeting verdict;

        if (!process)
                return REPLICA_REFUSE;
        if (process->has_accepted && id128_equal(process->accepted_run, run))
                return REPLICA_MEET;

        update_stray(replica, process, run, at_home);
        if (raft_is_linked(replica->raft, node))
                verdict = judge_rival(replica, process, at_home, linked_at_home);
        else
                verdict = judge_successor(replica, process, run, at_home);

        if (verdict == REPLICA_MEET) {
                process->has_accepted = true;
                process->accepted_run = run;
        } else if (verdict == REPLICA_REPLACE) {
                process->has_accepted = false; /* otherwise the displaced process could link again first */
        }
        return verdict;
}

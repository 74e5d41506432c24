/* process.c - makes sure that only one process acts as each member (P9).
 *
 * If somebody copies a state directory, as by cloning a virtual machine, two processes claim to be the same member.
 * Together they could vote twice in one term. So each start of dlockd picks a random number, called its "run id" (the
 * variable run). This node accepts only one run id for each member at a time.
 *
 * A process "asks" to be accepted by opening a link. If it is told to wait, it asks again later.
 *
 * When a process with another run id asks, it is either the member after a restart, or a copy. This node tells them
 * apart by the address. A process is "at home" if it is at the address that the log has for the member.
 * - A new process at home is accepted as soon as the link to the previous process has ended. If the previous process is
 *   still linked but is not at home, this node disconnects the previous process.
 * - A new process at another address must wait. If no process at home links in the meantime, this node assumes that the
 *   member has moved, and accepts the new process.
 *
 * For each member, a struct member_process remembers the accepted process in "run". It also remembers one process that
 * has not been accepted yet, called the "stray", to measure how long that one has waited. */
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
                /* seen_ms is the time at which the member's last link ended. */
                if (!raft_is_linked(replica->raft, one->node) && (!oldest || one->seen_ms < oldest->seen_ms))
                        oldest = one;
        }
        /* Another member's record is the last resort: that member may just have been accepted, and be about to link. */
        struct member_process *process = unused ?: oldest;
        if (process)
                *process = (struct member_process){ .node = node };
        return process;
}

/* Call this when the last link to the member has ended. */
void replica_process_gone(struct replica *replica, uint64_t node)
{
        struct member_process *process = find_or_add_process(replica, node);

        if (process)
                process->seen_ms = replica->now;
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
        if (says[0])
                return strcmp(known, says) == 0;
        /* The parameter "host" can be compared only with a numeric address, because this module cannot resolve
         * names. */
        return !address_parse(known, 0, &address) || !address_is_numeric(&address) || strcmp(address.host, host) == 0;
}

/* The stray is surely a copy if it first asked (stray_ms) long before the member's link ended (seen_ms), because both
 * processes then ran at the same time. A shorter overlap proves nothing: after a crash, the old link can seem to be up
 * for DEAD_LINK_MS while the restarted member already asks. The factor 2 is a margin. */
static bool is_stray_a_copy(const struct member_process *process)
{
        return process->stray_ms + 2 * DEAD_LINK_MS < process->seen_ms;
}

/* Records that a new process has asked. Several may ask to be the same member, but only one can be the stray. A process
 * at home always becomes the stray. Any other does so only if the present stray has stopped asking, or is a copy. */
static void update_stray(const struct replica *replica, struct member_process *process, struct id128 run, bool at_home)
{
        const bool is_stray_gone = id128_is_null(process->stray) || replica->now - process->asked_ms >= MOVE_MS;

        if (id128_equal(process->stray, run)) {
                process->asked_ms = replica->now;
        } else if (at_home || is_stray_gone || is_stray_a_copy(process)) {
                process->stray = run;
                process->stray_ms = process->asked_ms = replica->now; /* its first and its latest request */
        }
}

/* True if an unlinked member seems to have moved to the address of the process with this run id. */
static bool has_member_moved(const struct replica *replica, const struct member_process *process, struct id128 run)
{
        const bool has_waited = id128_equal(process->stray, run) && replica->now - process->stray_ms >= MOVE_MS;
        const uint64_t member_unlinked_ms = replica->now - process->seen_ms;

        return has_waited && member_unlinked_ms >= (is_stray_a_copy(process) ? COPY_MS : MOVE_MS);
}

/* Decides whether the process with this run id may act as the member "node". at_home is about that process, and
 * linked_at_home is about the process that is linked now, if there is one. REPLICA_MEET accepts the process.
 * REPLICA_REPLACE tells the caller to disconnect the linked process first. */
enum replica_meeting replica_meet(struct replica *replica, uint64_t node, struct id128 run, bool at_home,
                                  bool linked_at_home)
{
        struct member_process *process = find_or_add_process(replica, node);

        if (process && process->accepted && id128_equal(process->run, run))
                return REPLICA_MEET;
        if (!process)
                return REPLICA_REFUSE;
        update_stray(replica, process, run, at_home);

        if (!raft_is_linked(replica->raft, node)) {
                if (!at_home && !has_member_moved(replica, process, run))
                        return REPLICA_WAIT;
                process->run = run;
                process->accepted = true;
                return REPLICA_MEET;
        }

        /* Another process is linked as this member. */
        if (!at_home)
                return REPLICA_REFUSE;
        if (!linked_at_home) {
                process->accepted = false; /* otherwise the displaced process could link again first */
                return REPLICA_REPLACE;
        }
        /* Both are at home, so the old link may be dead. The new process has waited since stray_ms. */
        return replica->now - process->stray_ms < DEAD_LINK_MS ? REPLICA_WAIT : REPLICA_REFUSE;
}

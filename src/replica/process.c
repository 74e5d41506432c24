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
 * For each member, a struct member_process remembers two processes. "run" is the one that was accepted. "stray" is a
 * new one that waits to be accepted, at whatever address. It asked first at stray_ms, and last at asked_ms. seen_ms is
 * the time at which the member's last link ended. */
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

/* Returns the record of this member. If the member has none, it gets an unused record.
 *
 * If all records are in use, it takes over the record of the member that has been unlinked longest. That is the last
 * resort, because the other member may just have been accepted, and be about to link. Returns NULL if all records
 * belong to linked members. */
static struct member_process *find_or_add_process(struct replica *replica, uint64_t node)
{
        struct member_process *reusable = NULL;

        for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
                struct member_process *process = &replica->processes[i];

                if (process->node == node)
                        return process;
                const bool has_found_unused = reusable && reusable->node == 0;
                const bool is_better = !reusable || process->node == 0 || process->seen_ms < reusable->seen_ms;
                if (!raft_is_linked(replica->raft, process->node) && !has_found_unused && is_better)
                        reusable = process;
        }
        if (reusable)
                *reusable = (struct member_process){ .node = node };
        return reusable;
}

/* Call this when the last link to the member has ended. process->seen_ms records that time. */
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

/* True if the process that waits to be accepted is known to be a copy. That is so if it first asked (stray_ms) long
 * before the member's link ended (seen_ms), because both processes then ran at the same time. A shorter overlap proves
 * nothing: after a crash, the old link can seem to be up for DEAD_LINK_MS while the restarted member already asks. The
 * factor 2 is a margin. */
static bool is_stray_a_copy(const struct member_process *process)
{
        return process->stray_ms + 2 * DEAD_LINK_MS < process->seen_ms;
}

/* Several new processes may ask to be the same member, but only one of them is remembered as the waiting process.
 * Returns true if the process that asks now, with the id "run", is or becomes the waiting process.
 *
 * The new process replaces the waiting one in three cases:
 * - The new process is at home.
 * - The waiting process has not asked for MOVE_MS, or no process waits.
 * - The waiting process is a known copy. The new process may then be the real member at a new address. */
static bool claim_waiting_place(const struct replica *replica, struct member_process *process, struct id128 run,
                                bool at_home)
{
        bool is_silent = replica->now - process->asked_ms >= MOVE_MS || id128_is_null(process->stray);

        if (!id128_equal(process->stray, run)) {
                if (!at_home && !is_silent && !is_stray_a_copy(process))
                        return false;
                process->stray = run;
                process->stray_ms = replica->now;
        }
        process->asked_ms = replica->now;
        return true;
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
        const bool has_waiting_place = claim_waiting_place(replica, process, run, at_home);
        const uint64_t waited_ms = replica->now - process->stray_ms;
        if (raft_is_linked(replica->raft, node) && at_home && !linked_at_home) {
                process->accepted = false; /* otherwise the displaced process could link again first */
                return REPLICA_REPLACE;
        }
        if (raft_is_linked(replica->raft, node))
                return at_home && waited_ms < DEAD_LINK_MS ? REPLICA_WAIT : REPLICA_REFUSE;
        /* No process is linked now. A process at home is accepted at once. Any other must have waited, and the member
         * must have been silent. */
        const uint64_t silence_ms = is_stray_a_copy(process) ? COPY_MS : MOVE_MS;
        if (!at_home && (!has_waiting_place || waited_ms < MOVE_MS || replica->now - process->seen_ms < silence_ms))
                return REPLICA_WAIT;
        process->run = run;
        process->accepted = true;
        return REPLICA_MEET;
}

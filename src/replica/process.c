/* process.c - which process a member is (P9). */
#include <string.h>

#include "base/parse.h"
#include "replica/internal.h"

/* A process at another address waits this long. Its member is dialled every second, and links first if it runs. */
#define STRAY_MS 3000
/* The link of a host that vanished is up for so long. Its member may have started again meanwhile. */
#define DEAD_LINK_MS 6000
/* A copy waits for so long after its member was lost, because the member may start again. */
#define COPY_MS 60000

/* There is a place for each member. Unused places go first, because a member's link may not be up yet. */
static struct member_process *find_process(struct replica *replica, uint64_t node)
{
        struct member_process *place = NULL;

        for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
                struct member_process *process = &replica->processes[i];

                if (process->node == node)
                        return process;
                if (!raft_is_linked(replica->raft, process->node) &&
                    (!place || (place->node != 0 && (process->node == 0 || process->seen_ms < place->seen_ms))))
                        place = process;
        }
        if (!place)
                return NULL;
        *place = (struct member_process){ .node = node };
        return place;
}

void replica_process_gone(struct replica *replica, uint64_t node)
{
        struct member_process *process = find_process(replica, node);

        if (process)
                process->seen_ms = replica->now;
}

/* A copy of a database is usually started at another address. A member that stopped may be about to start again at its
 * own. */
bool replica_is_at_home(const struct replica *replica, uint64_t node, const char *says, const char *host)
{
        const char *known = replica_address(replica, node);
        struct address address;

        if (!known)
                return true;
        if (says[0])
                return strcmp(known, says) == 0;
        return !address_parse(known, 0, &address) || !address_is_numeric(&address) || strcmp(address.host, host) == 0;
}

/* The waiting process asked long before the member's link ended: both ran at the same time. */
static bool has_copy(const struct member_process *process)
{
        return process->stray_ms + 2 * DEAD_LINK_MS < process->seen_ms;
}

/* Several processes may wait to become the member. The first one is next, as long as it asks. A copy gives way to a
 * later process, which may be the member at a new address. */
static bool is_next(const struct replica *replica, struct member_process *process, struct id128 run, bool at_home)
{
        bool is_silent = replica->now - process->asked_ms >= STRAY_MS || id128_is_null(process->stray);

        if (!id128_equal(process->stray, run)) {
                if (!at_home && !is_silent && !has_copy(process))
                        return false;
                process->stray = run;
                process->stray_ms = replica->now;
        }
        process->asked_ms = replica->now;
        return true;
}

enum replica_meeting replica_meet(struct replica *replica, uint64_t node, struct id128 run, bool at_home,
                                  bool linked_at_home)
{
        struct member_process *process = find_process(replica, node);
        uint64_t waited;
        bool next;

        if (process && process->accepted && id128_equal(process->run, run))
                return REPLICA_MEET;
        if (!process)
                return REPLICA_REFUSE;
        next = is_next(replica, process, run, at_home);
        waited = replica->now - process->stray_ms;
        if (raft_is_linked(replica->raft, node) && at_home && !linked_at_home) {
                process->accepted = false; /* else the other one would be back first */
                return REPLICA_REPLACE;
        }
        if (raft_is_linked(replica->raft, node))
                return at_home && waited < DEAD_LINK_MS ? REPLICA_WAIT : REPLICA_REFUSE;
        if (!at_home &&
            (!next || waited < STRAY_MS || replica->now - process->seen_ms < (has_copy(process) ? COPY_MS : STRAY_MS)))
                return REPLICA_WAIT;
        process->run = run;
        process->accepted = true;
        return REPLICA_MEET;
}

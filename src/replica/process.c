/* process.c - tells a member that has restarted or moved from a copy of it. replica_meet() decides as follows:
 *
 *   the new process is   the linked process is   so the new one
 *   at home              none                    is accepted: the member has restarted
 *   at home              elsewhere               replaces it: the linked one is a copy
 *   at home              at home                 waits for DEAD_LINK_MS, and is then refused
 *   elsewhere            none                    waits for MOVE_MS or COPY_MS, and is then accepted: it has moved
 *   elsewhere            anywhere                is refused: it is a copy */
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

/* --- one record for each member --- */

static struct member_process *find_record(struct replica *replica, uint64_t node)
{
        for (size_t i = 0; i < LIMIT_MEMBERS; i++)
                if (replica->processes[i].node == node)
                        return &replica->processes[i];
        return NULL;
}

/* Returns an unused record. Another member's record is the last resort: that member may just have been accepted, and be
 * about to link. So the one that has been without a link for the longest time is taken. */
static struct member_process *find_spare_record(struct replica *replica)
{
        struct member_process *oldest = NULL;

        for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
                struct member_process *record = &replica->processes[i];

                if (record->node == 0)
                        return record;
                if (raft_is_linked(replica->raft, record->node))
                        continue;
                if (!oldest || record->unlinked_ms < oldest->unlinked_ms)
                        oldest = record;
        }
        return oldest;
}

/* Returns NULL if the member has no record, and all records belong to linked members. */
static struct member_process *find_or_add_record(struct replica *replica, uint64_t node)
{
        struct member_process *record = find_record(replica, node);

        if (record)
                return record;
        record = find_spare_record(replica);
        if (record)
                *record = (struct member_process){ .node = node };
        return record;
}

void replica_process_gone(struct replica *replica, uint64_t node)
{
        struct member_process *record = find_or_add_record(replica, node);

        if (record)
                record->unlinked_ms = replica->now;
}

/* --- the decision --- */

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

/* The waiter is surely a copy if it first asked long before the member's link ended, because both
 * processes then ran at the same time. A shorter overlap proves nothing: after a crash, the old link can seem to be up
 * for DEAD_LINK_MS while the restarted member already asks. The factor 2 is a margin. */
static bool is_waiter_a_copy(const struct member_process *record)
{
        return record->waiter.first_asked_ms + 2 * DEAD_LINK_MS < record->unlinked_ms;
}

/* Records that a new process has asked. Several may ask to be the same member, but only one waiter is remembered. A
 * process at home always takes that place. Any other does so only if the waiter has stopped asking, or is a copy. */
static void update_waiter(const struct replica *replica, struct member_process *record, struct id128 run, bool at_home)
{
        const bool is_waiter_gone =
                id128_is_null(record->waiter.run) || replica->now - record->waiter.last_asked_ms >= MOVE_MS;

        if (id128_equal(record->waiter.run, run)) {
                record->waiter.last_asked_ms = replica->now;
        } else if (at_home || is_waiter_gone || is_waiter_a_copy(record)) {
                record->waiter = (struct waiting_process){
                        .run = run,
                        .first_asked_ms = replica->now,
                        .last_asked_ms = replica->now,
                };
        }
}

/* True if an unlinked member seems to have moved to the address of the process with this run id. */
static bool has_member_moved(const struct replica *replica, const struct member_process *record, struct id128 run)
{
        const uint64_t waited_ms = replica->now - record->waiter.first_asked_ms;
        const uint64_t without_link_ms = replica->now - record->unlinked_ms;

        if (!id128_equal(record->waiter.run, run) || waited_ms < MOVE_MS)
                return false;
        if (is_waiter_a_copy(record))
                return without_link_ms >= COPY_MS;
        return without_link_ms >= MOVE_MS;
}

/* No process is linked as the member. */
static enum replica_meeting judge_successor(const struct replica *replica, const struct member_process *record,
                                            struct id128 run, bool at_home)
{
        if (at_home || has_member_moved(replica, record, run))
                return REPLICA_MEET;
        return REPLICA_WAIT;
}

/* Another process is linked as the member. */
static enum replica_meeting judge_rival(const struct replica *replica, const struct member_process *record,
                                        bool at_home, bool linked_at_home)
{
        if (!at_home)
                return REPLICA_REFUSE;
        if (!linked_at_home)
                return REPLICA_REPLACE;
        /* Both are at home, so the old link may be dead. The new process is the waiter, because it is at home. */
        if (replica->now - record->waiter.first_asked_ms < DEAD_LINK_MS)
                return REPLICA_WAIT;
        return REPLICA_REFUSE;
}

/* Decides whether the process with this run id may act as the member "node". at_home is about that process, and
 * linked_at_home is about the process that is linked now, if there is one. REPLICA_MEET accepts the process.
 * REPLICA_REPLACE tells the caller to disconnect the linked process first. */
enum replica_meeting replica_meet(struct replica *replica, uint64_t node, struct id128 run, bool at_home,
                                  bool linked_at_home)
{
        struct member_process *record = find_or_add_record(replica, node);
        enum replica_meeting verdict;

        if (!record)
                return REPLICA_REFUSE;
        if (record->has_accepted && id128_equal(record->accepted_run, run))
                return REPLICA_MEET;

        update_waiter(replica, record, run, at_home);
        if (raft_is_linked(replica->raft, node))
                verdict = judge_rival(replica, record, at_home, linked_at_home);
        else
                verdict = judge_successor(replica, record, run, at_home);

        if (verdict == REPLICA_MEET) {
                record->has_accepted = true;
                record->accepted_run = run;
        } else if (verdict == REPLICA_REPLACE) {
                record->has_accepted = false; /* otherwise the displaced process could link again first */
        }
        return verdict;
}

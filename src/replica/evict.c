/* evict.c - an operator can "evict" a user. The leader then ends all sessions, waiters, holds and periods of that user.
 *
 * A user can have millions of records, so an eviction takes many iterations. It has four stages, which scan the
 * sessions, the waiters, the holds and the periods. Each iteration looks at a batch of records, and proposes one entry
 * for each that belongs to the user. A session that the user opens after the start of the eviction stays, and so do its
 * locks.
 *
 * A stage begins only when all entries that were appended before it are applied. So it also finds records that have
 * escaped an earlier stage. For example, a waiter may get its lock just before the eviction removes that waiter. The
 * stage for the holds then finds the new hold. After the four stages comes the stage COMMIT, which only waits until the
 * last entries are applied.
 *
 * The progress of an eviction is kept only in the leader's memory, so it is lost if the leader changes. If the
 * operator's request still waits for its answer then, the new leader starts the eviction again. But a long eviction is
 * answered early, with the news that it is still running. After such an answer, the operator must ask again. */
#include <string.h>

#include "format/principal.h"
#include "format/rule.h"
#include "replica/internal.h"

/* The most work that one iteration does. Looking at 4,096 records takes about 1 ms. */
#define LOOKS_PER_ITERATION 4096
#define ENTRIES_PER_ITERATION 256

/* Starts an eviction. Two log indexes control it, and both begin as the present end of the log:
 * - eviction->until: records that a later entry has created are not evicted. begin_stage raises it for the periods.
 * - eviction->from: the eviction waits until the entry at this index is applied. It is raised for each new wait. */
void replica_evict(const struct replica *replica, const struct admin_request *request, struct eviction *eviction)
{
        *eviction = (struct eviction){ 0 };
        memcpy(eviction->holder, request->holder, request->holder_size);
        eviction->change = (struct lock_change){
                .kind = LOCK_CHANGE_EVICT,
                .principal = request->by,
                .evicted = request->evicted,
                .holder = { .data = eviction->holder, .size = request->holder_size },
        };
        eviction->until = eviction->from = raft_last(replica->raft);
}

/* Returns false while the eviction waits for entries to be applied. The event loop may sleep then, because the commit
 * of those entries wakes it anyway. */
bool replica_eviction_has_more(const struct replica *replica, const struct eviction *eviction)
{
        return eviction->stage != COMMIT && replica->applied >= eviction->from && replica_may_decide(replica);
}

/* Proposes the entry that ends one record. For a session, pass its id as "session". For a waiter, pass its id as
 * "token". For a hold or a period, pass both "name" and "token". */
static void propose_eviction(struct replica *replica, struct eviction *eviction, const char *client, uint64_t session,
                             uint64_t token, const struct lock_name *name)
{
        /* This cannot fail, because the client id comes from the table. */
        (void)client_id_set(&eviction->change.client, client, strlen(client));
        eviction->change.session = session;
        eviction->change.token = token;
        eviction->change.name = name ? *name : (struct lock_name){ .size = 0 };
        (void)replica_append(replica, &eviction->change);
        eviction->found = true;
        eviction->proposed++;
}

/* True if a record belongs to the evicted user, and is not newer than eviction->until. id is the index of the entry
 * that created the record. */
static bool must_evict(const struct eviction *eviction, const char *principal, uint64_t id)
{
        return principal && id <= eviction->until &&
               principal_pattern_matches(eviction->change.evicted.text, principal);
}

/* The leader frees the locks of an ending session with entries of its own, and nothing else may touch them (T7). For
 * such a session, this returns true, and pauses the eviction until the whole log is applied. The caller then looks at
 * the same record again. */
static bool wait_if_session_ends(const struct replica *replica, struct eviction *eviction, uint64_t session)
{
        if (!lock_flight_is_ending(replica->flight, replica->table, session))
                return false;
        eviction->from = raft_last(replica->raft);
        return true;
}

/* Each evict_next_ function handles the next record of its stage. It then moves past that record, unless it has to look
 * at it again later. It returns false if the stage has no records left. */
static bool evict_next_session(struct replica *replica, struct eviction *eviction)
{
        struct lock_session_view session;

        if (!lock_table_next_session(replica->table, eviction->after, &session))
                return false;
        eviction->after = session.id;
        if (must_evict(eviction, session.principal, session.id) && !session.ended &&
            !lock_flight_ends(replica->flight, session.id))
                propose_eviction(replica, eviction, session.client, session.id, 0, NULL);
        return true;
}

/* The previous stage has ended the sessions that the user opened before the eviction began, and their waiters go with
 * them. This stage finds the user's waiters in sessions of other users. */
static bool evict_next_waiter(struct replica *replica, struct eviction *eviction)
{
        struct lock_waiter_view waiter;

        if (!lock_table_next_waiter(replica->table, eviction->after, &waiter))
                return false;
        bool is_target = must_evict(eviction, waiter.principal, waiter.id);
        if (is_target && wait_if_session_ends(replica, eviction, waiter.session))
                return true;
        eviction->after = waiter.id;
        if (is_target)
                propose_eviction(replica, eviction, waiter.client, 0, waiter.id, NULL);
        return true;
}

/* Root's holds below "dlock/stopped/" mark the services that an operator has stopped. They are not evicted, because
 * only "dlockctl service start" may start such a service again (V11). */
static bool marks_stopped_service(const struct lock_view *lock)
{
        return principal_is_root(lock->principal) && lock->name_size > strlen(RULE_STOPPED) &&
               memcmp(lock->name, RULE_STOPPED, strlen(RULE_STOPPED)) == 0;
}

/* This finds the user's holds that have no session, or that are in a session of another user. */
static bool evict_next_hold(struct replica *replica, struct eviction *eviction)
{
        struct lock_view lock;

        if (!lock_table_next(replica->table, "", 0, eviction->after_name.text, eviction->after_name.size,
                             eviction->after, &lock))
                return false;
        /* A waiter from before the eviction may have got its lock since. The token of that hold is above
         * eviction->until, but the hold must go too. So such a hold is judged by the id of its waiter. */
        uint64_t id = lock.waiter != 0 ? lock.waiter : lock.token;
        bool is_target = must_evict(eviction, lock.principal, id) && !marks_stopped_service(&lock);
        if (is_target && wait_if_session_ends(replica, eviction, lock.session))
                return true;
        (void)lock_name_set(&eviction->after_name, lock.name, lock.name_size);
        eviction->after = lock.token;
        if (is_target)
                propose_eviction(replica, eviction, lock.owner, 0, lock.token, &eviction->after_name);
        return true;
}

static bool evict_next_period(struct replica *replica, struct eviction *eviction)
{
        struct lock_period_view period;
        struct lock_view lock;

        if (!lock_table_next_granted(replica->table, &eviction->after_name, &eviction->after_name, &period))
                return false;
        /* If the hold that began the period still exists, the previous stage has decided to keep that hold. Then its
         * period stays too. */
        if (must_evict(eviction, period.principal, period.token) &&
            !lock_table_find_hold(replica->table, &eviction->after_name, period.token, &lock))
                propose_eviction(replica, eviction, period.client, 0, period.token, &eviction->after_name);
        return true;
}

static void begin_stage(const struct replica *replica, struct eviction *eviction, enum eviction_stage stage)
{
        eviction->stage = stage;
        eviction->from = raft_last(replica->raft);
        eviction->after = 0;
        eviction->after_name = (struct lock_name){ .size = 0 };
        if (stage == PERIODS)
                /* A waiter of the user may have got its lock since the eviction began. The period of that grant has a
                 * later token, and must go too. */
                eviction->until = eviction->from;
}

/* Does the work of one iteration. Returns 0 if the eviction is not finished yet. */
enum admin_outcome replica_eviction_iterate(struct replica *replica, struct eviction *eviction)
{
        static bool (*const evict_next[])(struct replica *, struct eviction *) = {
                [SESSIONS] = evict_next_session,
                [WAITERS] = evict_next_waiter,
                [HOLDS] = evict_next_hold,
                [PERIODS] = evict_next_period,
        };

        if (!replica_may_decide(replica))
                return 0;
        eviction->proposed = 0;
        for (unsigned i = 0; i < LOOKS_PER_ITERATION && eviction->proposed < ENTRIES_PER_ITERATION; i++) {
                if (eviction->stage == COMMIT || replica->applied < eviction->from)
                        break;
                if (!evict_next[eviction->stage](replica, eviction))
                        begin_stage(replica, eviction, eviction->stage + 1);
        }
        if (eviction->stage != COMMIT || replica->applied < eviction->from)
                return 0;
        return eviction->found ? ADMIN_DONE : ADMIN_HAD_NOTHING;
}

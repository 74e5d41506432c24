/* evict.c - the leader ends everything that one user has, at an operator's request.
 *
 * It scans sessions, waiters, locks and periods, a batch in each iteration, and proposes an entry for each record of
 * the user. What the user acquires after the start stays. After a change of leader, the operator must ask again.
 *
 * Each stage begins when every entry appended before it is applied. So it sees what the previous stage did not end: a
 * lock that its holder has just kept without a session, or a lock that another client of the user was granted
 * meanwhile. */
#include <string.h>

#include "format/principal.h"
#include "format/rule.h"
#include "replica/internal.h"

/* The limits of one iteration. Scanning this many records takes about 1 ms. */
#define LOOKS_PER_ITERATION 4096
#define ENTRIES_PER_ITERATION 256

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

/* False while the eviction waits, because the awaited event wakes the node. */
bool replica_eviction_has_more(const struct replica *replica, const struct eviction *eviction)
{
        return eviction->stage != COMMIT && replica->applied >= eviction->from && replica_may_decide(replica);
}

/* One of session, token and name with token is set. */
static void propose_eviction(struct replica *replica, struct eviction *eviction, const char *client, uint64_t session,
                             uint64_t token, const struct lock_name *name)
{
        (void)client_id_set(&eviction->change.client, client, strlen(client)); /* well formed, as it is in the table */
        eviction->change.session = session;
        eviction->change.token = token;
        eviction->change.name = name ? *name : (struct lock_name){ .size = 0 };
        (void)replica_append(replica, &eviction->change);
        eviction->found = true;
        eviction->proposed++;
}

static bool is_evicted(const struct eviction *eviction, const char *principal, uint64_t id)
{
        return principal && id <= eviction->until && principal_is_meant(eviction->change.evicted.text, principal);
}

/* T7: after a session ends, the leader frees its locks with separate entries. */
static bool is_being_freed(const struct replica *replica, struct eviction *eviction, uint64_t session)
{
        if (!lock_flight_is_ending(replica->flight, replica->table, session))
                return false;
        eviction->from = raft_last(replica->raft);
        return true;
}

/* Each handles the next record of its stage, and advances unless it must retry. False: no record is left. */
static bool look_at_session(struct replica *replica, struct eviction *eviction)
{
        struct lock_session_view session;

        if (!lock_table_next_session(replica->table, eviction->after, &session))
                return false;
        eviction->after = session.id;
        if (is_evicted(eviction, session.principal, session.id) && !session.ended &&
            !lock_flight_ends(replica->flight, session.id))
                propose_eviction(replica, eviction, session.client, session.id, 0, NULL);
        return true;
}

/* The user's remaining waiters are in sessions of other users. */
static bool look_at_waiter(struct replica *replica, struct eviction *eviction)
{
        struct lock_waiter_view waiter;
        bool is_target;

        if (!lock_table_next_waiter(replica->table, eviction->after, &waiter))
                return false;
        is_target = is_evicted(eviction, waiter.principal, waiter.id);
        if (is_target && is_being_freed(replica, eviction, waiter.session))
                return true;
        eviction->after = waiter.id;
        if (is_target)
                propose_eviction(replica, eviction, waiter.client, 0, waiter.id, NULL);
        return true;
}

/* The user's remaining holds have no session, or another user's. */
static bool look_at_hold(struct replica *replica, struct eviction *eviction)
{
        struct lock_view lock;
        bool is_target;

        if (!lock_table_next(replica->table, "", 0, eviction->after_name.text, eviction->after_name.size,
                             eviction->after, &lock))
                return false;
        is_target = is_evicted(eviction, lock.principal, lock.waiter != 0 ? lock.waiter : lock.token);
        /* V11: only "service start" ends the stop of a service. */
        is_target = is_target && !(principal_is_root(lock.principal) && lock.name_size > strlen(RULE_STOPPED) &&
                                   memcmp(lock.name, RULE_STOPPED, strlen(RULE_STOPPED)) == 0);
        if (is_target && is_being_freed(replica, eviction, lock.session))
                return true;
        (void)lock_name_set(&eviction->after_name, lock.name, lock.name_size);
        eviction->after = lock.token;
        if (is_target)
                propose_eviction(replica, eviction, lock.owner, 0, lock.token, &eviction->after_name);
        return true;
}

static bool look_at_period(struct replica *replica, struct eviction *eviction)
{
        struct lock_period_view period;
        struct lock_view lock;

        if (!lock_table_next_granted(replica->table, &eviction->after_name, &eviction->after_name, &period))
                return false;
        /* A lock that is still held was acquired after the beginning. */
        if (is_evicted(eviction, period.principal, period.token) &&
            !lock_table_find_hold(replica->table, &eviction->after_name, period.token, &lock))
                propose_eviction(replica, eviction, period.client, 0, period.token, &eviction->after_name);
        return true;
}

static void begin_stage(const struct replica *replica, struct eviction *eviction, enum eviction_stage stage)
{
        eviction->stage = stage;
        eviction->from = raft_last(replica->raft);
        eviction->after = 0;
        eviction->after_name.size = 0;
        eviction->after_name.text[0] = 0;
        if (stage == PERIODS)
                /* the user's waiters may have been granted some since the beginning */
                eviction->until = eviction->from;
}

enum admin_outcome replica_eviction_iterate(struct replica *replica, struct eviction *eviction)
{
        static bool (*const looks[])(struct replica * replica,
                                     struct eviction * eviction) = { [SESSIONS] = look_at_session,
                                                                     [WAITERS] = look_at_waiter,
                                                                     [HOLDS] = look_at_hold,
                                                                     [PERIODS] = look_at_period };

        if (!replica_may_decide(replica))
                return 0;
        eviction->proposed = 0;
        for (unsigned i = 0; i < LOOKS_PER_ITERATION && eviction->proposed < ENTRIES_PER_ITERATION &&
                             eviction->stage != COMMIT && replica->applied >= eviction->from;
             i++)
                if (!looks[eviction->stage](replica, eviction))
                        begin_stage(replica, eviction, eviction->stage + 1);
        if (eviction->stage != COMMIT || replica->applied < eviction->from)
                return 0;
        return eviction->found ? ADMIN_DONE : ADMIN_HAD_NOTHING;
}

/* evict.c - scans the table in stages, and proposes an entry for each record of the evicted user.
 *
 * The id of a session or a waiter, and the token of a hold, are the index of the entry that created it. */
#include "replica/evict.h"

#include <string.h>

#include "base/cleanup.h"
#include "format/principal.h"
#include "format/rule.h"
#include "replica/internal.h"

/* Looking at 4,096 records takes about 1 ms. chores.h limits the entries. */
#define LOOKS_PER_ITERATION 4096

#define NOT_FINISHED ((enum admin_outcome)0)

/* The record that one entry ends. */
struct target {
        const char *client;
        uint64_t session;      /* only for a session */
        uint64_t held;         /* only for a session: how many locks and waiters end with it */
        uint64_t token;        /* the token of a hold or a period, or the id of a waiter */
        struct lock_name name; /* only for a hold or a period */
};

void replica_evict(const struct replica *replica, const struct admin_request *request, struct eviction *eviction)
{
        *eviction = (struct eviction){ 0 };
        memcpy(eviction->holder, request->holder, request->holder_size);
        eviction->common = (struct lock_change){
                .kind = LOCK_CHANGE_EVICT,
                .principal = request->by,
                .evicted = request->evicted,
                .holder = { .data = eviction->holder, .size = request->holder_size },
        };
        eviction->newest_index = raft_last(replica->raft);
        eviction->awaited_index = raft_last(replica->raft);
}

static bool is_paused(const struct replica *replica, const struct eviction *eviction)
{
        return replica->applied < eviction->awaited_index;
}

static bool can_scan(const struct replica *replica, const struct eviction *eviction)
{
        return eviction->stage != EVICTION_COMMIT && !is_paused(replica, eviction) &&
               chores_may_append(&replica->chores, CHORE_EVICT);
}

bool replica_eviction_has_more(const struct replica *replica, const struct eviction *eviction)
{
        return can_scan(replica, eviction) && replica_may_decide(replica);
}

static void propose_eviction(struct replica *replica, struct eviction *eviction, const struct target *target)
{
        struct lock_change change = eviction->common;

        /* This cannot fail, because the client id comes from the table. */
        (void)client_id_set(&change.client, target->client, strlen(target->client));
        change.session = target->session;
        change.token = target->token;
        change.name = target->name;
        chores_note_entry(&replica->chores, CHORE_EVICT, replica_append(replica, &change),
                          MAX(target->held, UINT64_C(1)));
        eviction->entry_count++;
}

/* True if a record belongs to the evicted user, and is not too new. */
static bool must_evict(const struct eviction *eviction, const char *principal, uint64_t id)
{
        return principal && id <= eviction->newest_index &&
               principal_pattern_matches(eviction->common.evicted.text, principal);
}

/* The leader frees the locks of an ending session with entries of its own, and nothing else may touch them
 * (SAFETY.md T7). */
static bool is_session_ending(const struct replica *replica, uint64_t session)
{
        return lock_flight_is_ending(replica->flight, replica->table, session);
}

/* --- one step: look at the record after the cursor, and evict it if it is the user's --- */

enum step {
        STEP_ADVANCED,   /* the cursor is at that record now */
        STEP_BLOCKED,    /* look at it again when all entries in the log are applied */
        STEP_STAGE_DONE, /* there is no such record */
};

static enum step evict_next_session(struct replica *replica, struct eviction *eviction)
{
        struct lock_session_view session;

        if (!lock_table_next_session(replica->table, eviction->cursor.id, &session))
                return STEP_STAGE_DONE;

        eviction->cursor.id = session.id;
        if (!must_evict(eviction, session.principal, session.id))
                return STEP_ADVANCED;

        const bool ends_anyway = session.ended || lock_flight_ends(replica->flight, session.id);
        const struct target target = { .client = session.client, .session = session.id, .held = session.held };

        if (!ends_anyway)
                propose_eviction(replica, eviction, &target);
        return STEP_ADVANCED;
}

/* The previous stage has ended the sessions that the user opened before the eviction began, and their waiters go with
 * them. This stage finds the user's waiters in sessions of other users. */
static enum step evict_next_waiter(struct replica *replica, struct eviction *eviction)
{
        struct lock_waiter_view waiter;

        if (!lock_table_next_waiter(replica->table, eviction->cursor.id, &waiter))
                return STEP_STAGE_DONE;

        bool is_target = must_evict(eviction, waiter.principal, waiter.id);
        if (is_target && is_session_ending(replica, waiter.session))
                return STEP_BLOCKED;
        eviction->cursor.id = waiter.id;
        if (is_target)
                propose_eviction(replica, eviction, &(struct target){ .client = waiter.client, .token = waiter.id });
        return STEP_ADVANCED;
}

/* Root's holds below "dlock/stopped/" mark the services that an operator has stopped. They are not evicted, because
 * only "dlockctl service start" may start such a service again (ADD-ONS.md V11). */
static bool marks_stopped_service(const struct lock_view *lock)
{
        return principal_is_root(lock->principal) && lock->name_size > strlen(RULE_STOPPED) &&
               memcmp(lock->name, RULE_STOPPED, strlen(RULE_STOPPED)) == 0;
}

/* This finds the user's holds that have no session, or that are in a session of another user. */
static enum step evict_next_hold(struct replica *replica, struct eviction *eviction)
{
        struct lock_name *name = &eviction->cursor.name;
        struct lock_view lock;

        if (!lock_table_next(replica->table, /* prefix= */ "", 0, name->text, name->size, eviction->cursor.id, &lock))
                return STEP_STAGE_DONE;

        /* A waiter from before the eviction may have got its lock since. The token of that hold is above
         * eviction->newest_index, but the hold must go too. So such a hold is judged by the id of its waiter. */
        uint64_t id = lock.waiter != 0 ? lock.waiter : lock.token;
        bool is_target = must_evict(eviction, lock.principal, id) && !marks_stopped_service(&lock);
        if (is_target && is_session_ending(replica, lock.session))
                return STEP_BLOCKED;
        (void)lock_name_set(name, lock.name, lock.name_size);
        eviction->cursor.id = lock.token;
        if (is_target)
                propose_eviction(replica, eviction,
                                 &(struct target){ .client = lock.owner, .token = lock.token, .name = *name });
        return STEP_ADVANCED;
}

static enum step evict_next_period(struct replica *replica, struct eviction *eviction)
{
        struct lock_name *name = &eviction->cursor.name;
        struct lock_period_view period;
        struct lock_view lock;

        /* This finds the period after *name, and moves *name to it. */
        if (!lock_table_next_granted(replica->table, name, name, &period))
                return STEP_STAGE_DONE;

        /* If the hold that began the period still exists, the previous stage has decided to keep that hold. Then its
         * period stays too. */
        if (must_evict(eviction, period.principal, period.token) &&
            !lock_table_find_hold(replica->table, name, period.token, &lock))
                propose_eviction(replica, eviction,
                                 &(struct target){ .client = period.client, .token = period.token, .name = *name });
        return STEP_ADVANCED;
}

/* --- the stages --- */

static void begin_stage(const struct replica *replica, struct eviction *eviction, enum eviction_stage stage)
{
        eviction->stage = stage;
        eviction->awaited_index = raft_last(replica->raft);
        eviction->cursor = (struct eviction_cursor){ .id = 0 };
        if (stage == EVICTION_PERIODS)
                /* A waiter of the user may have got its lock since the eviction began. The period of that grant has a
                 * later token, and must go too. */
                eviction->newest_index = eviction->awaited_index;
}

static enum step evict_next(struct replica *replica, struct eviction *eviction)
{
        switch (eviction->stage) {
        case EVICTION_SESSIONS:
                return evict_next_session(replica, eviction);
        case EVICTION_WAITERS:
                return evict_next_waiter(replica, eviction);
        case EVICTION_HOLDS:
                return evict_next_hold(replica, eviction);
        case EVICTION_PERIODS:
                return evict_next_period(replica, eviction);
        case EVICTION_COMMIT:
                break;
        }
        return STEP_STAGE_DONE;
}

static void scan_batch(struct replica *replica, struct eviction *eviction)
{
        for (unsigned i = 0; i < LOOKS_PER_ITERATION; i++) {
                if (!can_scan(replica, eviction))
                        return;

                switch (evict_next(replica, eviction)) {
                case STEP_ADVANCED:
                        break;
                case STEP_BLOCKED:
                        eviction->awaited_index = raft_last(replica->raft);
                        return;
                case STEP_STAGE_DONE:
                        begin_stage(replica, eviction, eviction->stage + 1);
                        break;
                }
        }
}

enum admin_outcome replica_eviction_iterate(struct replica *replica, struct eviction *eviction)
{
        if (!replica_may_decide(replica))
                return NOT_FINISHED;
        scan_batch(replica, eviction);
        if (eviction->stage != EVICTION_COMMIT || is_paused(replica, eviction))
                return NOT_FINISHED;
        return eviction->entry_count > 0 ? ADMIN_DONE : ADMIN_HAD_NOTHING;
}

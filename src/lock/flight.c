/* flight.c - remembers what the entries in flight are about. flight.h says why the leader needs that.
 *
 * A "subject" is one thing that an entry affects. When the leader appends an entry, each of its subjects gets a mark
 * (flight_marks.h), which stays until the last entry with that subject is applied. For example, a release of "db" marks
 * that lock, the hold that ends, the request and its client. Most functions of flight.h only look for one mark. */
#include "lock/flight.h"

#include <assert.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "lock/account.h"
#include "lock/flight_marks.h"

/* The kinds of subjects. Each comment says what the entry does, and then what the key of the mark is. */
enum subject {
        LOCK,         /* it names a lock: the lock's name */
        GRANT,        /* it grants a lock to its first waiter: the lock's name */
        WANT,         /* it asks for a lock in a session: the session's id and the lock's name */
        HOLD,         /* it ends or changes a hold or a waiter: the token, or the waiter's id */
        EXTENSION,    /* it extends a fixed lease: the token */
        PERIOD,       /* it may reset a period: the token in the record of that period */
        SESSION,      /* it ends a session: the session's id */
        NEW_CLIENT,   /* it assigns a client id to a user: that id */
        KNOWN_CLIENT, /* it only uses a client id: that id */
        REQUEST,      /* it was made for a request: the handle, which is the first part of the request's id */
};

/* The mark of a LOCK. */
struct lock_mark {
        struct flight_mark mark;
        size_t entries; /* how many entries have named the lock since the mark was created */
        uint16_t slots; /* the number of slots that the first of them asks for */
        size_t joins;   /* how many of them only add a holder, with that number of slots */
        bool is_closed; /* see lock_flight_close() */
};

/* The mark of a REQUEST. It has what the entry may add to the table, which counts for the quotas in advance. */
struct request_mark {
        struct flight_mark mark;
        struct lock_account *account; /* of the user who asked */
        uint8_t adds[LOCK_LIMIT_END]; /* locks, sessions and so on */
        uint32_t bytes;
};

struct lock_flight {
        struct flight_marks marks;
        uint64_t applied;                  /* the index of the last applied entry */
        uint64_t last;                     /* the index of the last appended entry */
        uint64_t last_end;                 /* the index of the last CLOSE, EXPIRE or EVICT */
        uint64_t last_delay;               /* the index of the last entry that may start a lock-delay */
        struct lock_account_tree accounts; /* what the entries of each user add to each count */
        size_t adds[LOCK_LIMIT_END];       /* what the entries of all users add to each count */
};

struct lock_flight *lock_flight_new(void)
{
        struct lock_flight *flight = alloc_zeroed(1, sizeof(*flight));

        flight_marks_init(&flight->marks);
        return flight;
}

struct lock_flight *lock_flight_free(struct lock_flight *flight)
{
        if (flight)
                lock_flight_clear(flight);
        free(flight);
        return NULL;
}

/* --- keys and marks --- */

static struct flight_key id_key(enum subject subject, uint64_t id)
{
        return (struct flight_key){ .subject = subject, .number = id };
}

static struct flight_key name_key(enum subject subject, const struct lock_name *name)
{
        return (struct flight_key){ .subject = subject, .data = name->text, .size = name->size };
}

static struct flight_key want_key(uint64_t session, const struct lock_name *name)
{
        return (struct flight_key){ .subject = WANT, .number = session, .data = name->text, .size = name->size };
}

static struct flight_key client_key(enum subject subject, const struct client_id *client)
{
        return (struct flight_key){ .subject = subject, .data = client->text, .size = client->size };
}

static struct flight_key request_key(const struct id128 *handle)
{
        return (struct flight_key){ .subject = REQUEST, .data = handle->bytes, .size = sizeof(handle->bytes) };
}

static bool has_mark(const struct lock_flight *flight, struct flight_key key)
{
        return flight_marks_find(&flight->marks, &key) != NULL;
}

static struct lock_mark *find_lock(const struct lock_flight *flight, const struct lock_name *name)
{
        const struct flight_key key = name_key(LOCK, name);

        return flight_marks_find(&flight->marks, &key);
}

/* Marks a subject of the entry that was appended last. LOCK and REQUEST need their larger marks instead. */
static void add_mark(struct lock_flight *flight, struct flight_key key)
{
        (void)flight_marks_add(&flight->marks, &key, flight->last, sizeof(struct flight_mark));
}

/* --- an entry is appended --- */

static void mark_lock(struct lock_flight *flight, const struct lock_name *name, const struct lock_change *change)
{
        const struct flight_key key = name_key(LOCK, name);
        struct lock_mark *mark = flight_marks_add(&flight->marks, &key, flight->last, sizeof(*mark));
        /* A PREEMPT acquires the lock. With slots, it shares the lock with other holders. */
        const bool only_adds_holder =
                change->kind == LOCK_CHANGE_PREEMPT && change->slots != 0 && change->period_ms == 0;

        if (mark->entries == 0)
                mark->slots = change->slots;
        mark->entries++;
        if (only_adds_holder && change->slots == mark->slots)
                mark->joins++;

        if (change->kind == LOCK_CHANGE_GRANT)
                add_mark(flight, name_key(GRANT, name));
        if (lock_change_wants(change->kind) && change->session != 0)
                add_mark(flight, want_key(change->session, name));
}

static void mark_all_locks(struct lock_flight *flight, const struct lock_change *change)
{
        /* A CANCEL affects its lock only if it removes a waiter. Its token is then the id of that waiter. */
        const bool cancels_no_waiter = change->kind == LOCK_CHANGE_CANCEL && change->token == 0;
        struct names_view further = change->further;
        struct lock_name name;

        if (change->name.size > 0 && !cancels_no_waiter)
                mark_lock(flight, &change->name, change);
        while (names_view_take(&further, &name))
                mark_lock(flight, &name, change);
}

/* A token names a hold, and also the period that this hold has started. */
static void mark_token(struct lock_flight *flight, const struct lock_change *change)
{
        const bool only_resets = change->kind == LOCK_CHANGE_RESET_PERIOD || change->kind == LOCK_CHANGE_REMOVE_JOB;
        /* A holder that never started its command gives its period back. An eviction may end either of the two. */
        const bool is_unused = change->kind == LOCK_CHANGE_RELEASE && change->run == RUN_UNUSED;
        const bool may_also_reset = is_unused || change->kind == LOCK_CHANGE_EVICT;

        if (only_resets || may_also_reset)
                add_mark(flight, id_key(PERIOD, change->token));
        if (change->token != 0 && !only_resets)
                add_mark(flight, id_key(HOLD, change->token));
        if (change->kind == LOCK_CHANGE_EXTEND)
                add_mark(flight, id_key(EXTENSION, change->token));
}

/* If a session ends against its client's will, nobody gets its locks during its "lock-delay" (SAFETY.md L1). */
static bool may_start_delay(const struct lock_table *table, const struct lock_change *ending)
{
        struct lock_session_view session;

        if (ending->kind == LOCK_CHANGE_CLOSE)
                return false;
        if (!lock_table_find_session(table, ending->session, &session))
                return true; /* its lock-delay is unknown */
        return session.delay_ms != 0;
}

static void mark_session(struct lock_flight *flight, const struct lock_table *table, const struct lock_change *change)
{
        /* A change names a session either to ask for a lock in that session, or to end the session. */
        if (change->session != 0 && !lock_change_wants(change->kind))
                add_mark(flight, id_key(SESSION, change->session));

        if (!lock_change_ends(change->kind))
                return;
        flight->last_end = flight->last;
        if (may_start_delay(table, change))
                flight->last_delay = flight->last;
}

static void mark_and_charge_request(struct lock_flight *flight, const struct lock_change *change)
{
        const struct flight_key key = request_key(&change->handle);
        struct request_mark *mark = flight_marks_add(&flight->marks, &key, flight->last, sizeof(*mark));

        assert(!mark->account); /* the leader decides no request while its handle is in flight */
        mark->account = lock_account_of(&flight->accounts, &change->principal);
        mark->bytes = (uint32_t)lock_change_adds_bytes(change);
        lock_account_add(mark->account, LOCK_LIMIT_BYTES, mark->bytes);
        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit <= LOCK_LIMIT_RESULTS; limit++) {
                mark->adds[limit] = (uint8_t)lock_change_adds(change, limit);
                flight->adds[limit] += mark->adds[limit];
                lock_account_add(mark->account, limit, mark->adds[limit]);
        }
}

/* True if this change assigns its client id to a user. The first use of an id does that. A local user also takes over
 * an id that only clients over TCP have used so far. */
static bool assigns_id(const struct lock_table *table, const struct lock_change *change)
{
        struct lock_client_view client;

        return !lock_table_find_client(table, &change->client, &client) ||
               (principal_is_remote(client.principal) && !principal_is_remote(change->principal.text));
}

static void mark_client(struct lock_flight *flight, const struct lock_table *table, const struct lock_change *change)
{
        /* A break, or the release of another client's fixed lease, does not assign a client id to its user. */
        if (change->kind == LOCK_CHANGE_BREAK || change->by_other)
                return;
        add_mark(flight, client_key(assigns_id(table, change) ? NEW_CLIENT : KNOWN_CLIENT, &change->client));
}

void lock_flight_add(struct lock_flight *flight, const struct lock_table *table, uint64_t index,
                     const struct lock_change *change)
{
        assert(index > flight->last);
        flight->last = index;

        mark_all_locks(flight, change);
        mark_token(flight, change);
        mark_session(flight, table, change);

        /* An entry that the leader makes by itself, such as an expiry, has no request id, and is charged to no user. */
        if (lock_change_is_leaders(change->kind))
                return;
        mark_and_charge_request(flight, change);
        mark_client(flight, table, change);
}

/* --- entries are applied --- */

/* An account is freed when all its counts are 0. Each request counts one result, and the loop subtracts the results
 * last, so it never uses a freed account. */
static void refund_request(struct lock_flight *flight, const struct request_mark *mark)
{
        lock_account_take(&flight->accounts, mark->account, LOCK_LIMIT_BYTES, mark->bytes);
        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit <= LOCK_LIMIT_RESULTS; limit++) {
                flight->adds[limit] -= mark->adds[limit];
                lock_account_take(&flight->accounts, mark->account, limit, mark->adds[limit]);
        }
}

static void drop_until(struct lock_flight *flight, uint64_t index)
{
        struct flight_mark *mark;

        while ((mark = flight_marks_first_applied(&flight->marks, index))) {
                if (mark->key.subject == REQUEST)
                        refund_request(flight, (struct request_mark *)mark);
                flight_marks_drop(&flight->marks, mark);
        }
}

void lock_flight_applied(struct lock_flight *flight, uint64_t index)
{
        flight->applied = index;
        drop_until(flight, index);
}

void lock_flight_clear(struct lock_flight *flight)
{
        drop_until(flight, flight->last);
        flight->last = flight->last_end = flight->last_delay = 0;
        flight_marks_free_spares(&flight->marks);
}

/* --- what the leader asks --- */

bool lock_flight_moves(const struct lock_flight *flight, const struct lock_name *name)
{
        return has_mark(flight, name_key(LOCK, name));
}

bool lock_flight_lets_in(const struct lock_flight *flight, const struct lock_name *name)
{
        return has_mark(flight, name_key(GRANT, name));
}

bool lock_flight_wants(const struct lock_flight *flight, const struct lock_name *name, uint64_t session)
{
        return has_mark(flight, want_key(session, name));
}

bool lock_flight_gives_up(const struct lock_flight *flight, uint64_t id)
{
        return has_mark(flight, id_key(HOLD, id));
}

bool lock_flight_extends(const struct lock_flight *flight, uint64_t token)
{
        return has_mark(flight, id_key(EXTENSION, token));
}

bool lock_flight_resets(const struct lock_flight *flight, uint64_t token)
{
        return has_mark(flight, id_key(PERIOD, token));
}

bool lock_flight_ends(const struct lock_flight *flight, uint64_t session)
{
        return has_mark(flight, id_key(SESSION, session));
}

bool lock_flight_ends_some(const struct lock_flight *flight)
{
        return flight->last_end > flight->applied;
}

bool lock_flight_is_ending(const struct lock_flight *flight, const struct lock_table *table, uint64_t session)
{
        struct lock_session_view view;

        if (session == 0)
                return false;
        return lock_flight_ends(flight, session) || (lock_table_find_session(table, session, &view) && view.ended);
}

bool lock_flight_delays_some(const struct lock_flight *flight)
{
        return flight->last_delay > flight->applied;
}

bool lock_flight_names(const struct lock_flight *flight, const struct lock_table *table, const struct client_id *client)
{
        struct lock_client_view view;

        if (has_mark(flight, client_key(NEW_CLIENT, client)))
                return true;
        /* If the table has forgotten the id since the entry was appended, the entry will assign it anew. */
        return has_mark(flight, client_key(KNOWN_CLIENT, client)) && !lock_table_find_client(table, client, &view);
}

bool lock_flight_answers(const struct lock_flight *flight, struct id128 handle)
{
        return has_mark(flight, request_key(&handle));
}

bool lock_flight_makes(const struct lock_flight *flight, uint64_t id)
{
        return id > flight->applied && id <= flight->last;
}

bool lock_flight_has(const struct lock_flight *flight, uint64_t until)
{
        return flight->applied < MIN(until, flight->last);
}

size_t lock_flight_joins(const struct lock_flight *flight, const struct lock_name *name, uint16_t slots)
{
        const struct lock_mark *mark = find_lock(flight, name);

        if (!mark)
                return 0;
        if (mark->joins != mark->entries || mark->slots != slots)
                return SIZE_MAX;
        return mark->joins;
}

void lock_flight_close(struct lock_flight *flight, const struct lock_name *name)
{
        struct lock_mark *mark = find_lock(flight, name);

        if (mark)
                mark->is_closed = true;
}

bool lock_flight_is_closed(const struct lock_flight *flight, const struct lock_name *name)
{
        const struct lock_mark *mark = find_lock(flight, name);

        return mark && mark->is_closed;
}

size_t lock_flight_adds(const struct lock_flight *flight, enum lock_limit limit)
{
        return flight->adds[limit];
}

const struct lock_account *lock_flight_account(const struct lock_flight *flight, const struct principal *principal)
{
        return lock_account_find(&flight->accounts, principal);
}

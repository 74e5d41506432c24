/* flight.c - remembers what the entries in flight are about. flight.h says why the leader needs that.
 *
 * A subject is one thing that an entry affects, such as the lock "db" or the session 17. When the leader appends an
 * entry, each of its subjects gets a mark. Several entries with the same subject share one mark, which has the index of
 * the last of them. So most functions of flight.h only look up whether a mark exists.
 *
 * The marks are also in a list that is ordered by index. When an entry is applied, the marks up to its index are
 * dropped from the front of that list. */
#include "lock/flight.h"

#include <assert.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/spares.h"
#include "lock/account.h"

/* The kinds of subjects. Each comment says what the entry does, and then what the key of the mark is. */
enum subject {
        LOCK,      /* it names a lock: the lock's name */
        GRANT,     /* it grants a lock to its first waiter: the lock's name */
        WANT,      /* it asks for a lock in a session: the session's id and the lock's name */
        HOLD,      /* it ends or changes a hold or a waiter: the token, or the waiter's id */
        EXTENSION, /* it extends a fixed lease: the token */
        PERIOD,    /* it may reset a period: the token in the record of that period */
        SESSION,   /* it ends a session: the session's id */
        CLIENT,    /* it uses a client id: that id, and the result of assigns_id */
        REQUEST,   /* it was made for a request: the handle, which is the first part of the request's id */
};

/* The marks are in a hash table with this many buckets. Each bucket is a tree, so lookups stay fast even if many names
 * have the same hash. */
#define BUCKETS 1024

/* Says that entries in flight affect one subject. The mark is freed when the last of these entries is applied. If the
 * comment of a field begins with a kind of subject, only marks of that kind use the field. */
struct mark {
        RB_ENTRY(mark) node;
        TAILQ_ENTRY(mark) link;
        /* The key consists of subject, number, data and size. "number" is an id or a token, and "data" is a name or a
         * handle. */
        uint32_t hash; /* of the key */
        enum subject subject;
        uint64_t number;
        const void *data; /* points to own[], or to the caller's bytes during a lookup */
        size_t size;
        uint64_t index; /* of the last entry with this subject */
        size_t entries; /* how many entries have had this subject since the mark was created */
        size_t joins;   /* LOCK: how many of these entries add a holder, and ask for as many slots as the first */
        uint16_t slots; /* LOCK: the number of slots that the first of these entries asks for */
        bool closed;    /* LOCK: see lock_flight_close */
        struct lock_account *account; /* REQUEST: the account of the user who asked */
        uint8_t adds[LOCK_LIMIT_END]; /* REQUEST: what the entry adds to each count of that account */
        uint32_t bytes;               /* REQUEST: what the entry adds to the count of bytes */
        uint8_t own[];                /* the mark's copy of the bytes of its key */
};

RB_HEAD(mark_tree, mark);

struct lock_flight {
        struct mark_tree marks[BUCKETS];
        TAILQ_HEAD(, mark) order; /* all marks, ordered by index */
        uint64_t applied, last;   /* the last applied and the last appended index */
        /* The indexes of the last CLOSE, EXPIRE or EVICT, and of the last entry for which may_delay was true. */
        uint64_t last_end, last_delay;
        struct lock_account_tree accounts; /* what the entries of each user add to each count */
        size_t adds[LOCK_LIMIT_END];       /* what the entries of all users add to each count */
        struct spares spare_marks;         /* dropped marks, whose memory is used again */
};

/* Multiplicative hashing (Knuth, "The Art of Computer Programming", 6.4), word by word. */
static uint32_t hash_mark(const struct mark *mark)
{
        const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
        uint64_t hash = (mark->number + mark->subject + 1) * factor, word;

        for (size_t at = 0; at < mark->size; at += sizeof(word)) {
                word = 0;
                memcpy(&word, (const uint8_t *)mark->data + at, MIN(sizeof(word), mark->size - at));
                hash = (hash ^ hash >> 32 ^ word) * factor;
        }
        return (uint32_t)(hash >> 32);
}

static int compare_marks(const struct mark *a, const struct mark *b)
{
        if (a->hash != b->hash)
                return a->hash < b->hash ? -1 : 1;
        if (a->subject != b->subject)
                return a->subject < b->subject ? -1 : 1;
        if (a->number != b->number)
                return a->number < b->number ? -1 : 1;
        if (a->size != b->size)
                return a->size < b->size ? -1 : 1;
        return a->size == 0 ? 0 : memcmp(a->data, b->data, a->size);
}

RB_GENERATE_INTERNAL(mark_tree, mark, node, compare_marks, _unused_ static)

struct lock_flight *lock_flight_new(void)
{
        struct lock_flight *flight = alloc_zeroed(1, sizeof(*flight));

        TAILQ_INIT(&flight->order);
        return flight;
}

struct lock_flight *lock_flight_free(struct lock_flight *flight)
{
        if (flight)
                lock_flight_clear(flight);
        free(flight);
        return NULL;
}

static struct mark *find_mark(const struct lock_flight *flight, enum subject subject, uint64_t number, const void *data,
                              size_t size)
{
        /* Each request looks up several marks. An initializer would also clear the many fields that no lookup reads. */
        struct mark probe;

        probe.subject = subject;
        probe.number = number;
        probe.data = data;
        probe.size = size;
        probe.hash = hash_mark(&probe);
        return RB_FIND(mark_tree, (struct mark_tree *)&flight->marks[probe.hash % BUCKETS], &probe);
}

static struct mark *find_lock(const struct lock_flight *flight, const struct lock_name *name)
{
        return find_mark(flight, LOCK, 0, name->text, name->size);
}

/* Marks a subject of the entry that was appended last. If the subject has a mark already, that mark is reused and moves
 * to the end of the list. */
static struct mark *add_mark(struct lock_flight *flight, enum subject subject, uint64_t number, const void *data,
                             size_t size)
{
        struct mark *mark = spares_take(&flight->spare_marks, sizeof(*mark) + size), *existing;

        mark->subject = subject;
        mark->number = number;
        mark->data = mark->own;
        mark->size = size;
        if (size > 0)
                memcpy(mark->own, data, size);
        mark->hash = hash_mark(mark);
        existing = RB_INSERT(mark_tree, &flight->marks[mark->hash % BUCKETS], mark);
        if (existing) {
                TAILQ_REMOVE(&flight->order, existing, link);
                spares_put(&flight->spare_marks, mark);
                mark = existing;
        }
        mark->index = flight->last;
        mark->entries++;
        TAILQ_INSERT_TAIL(&flight->order, mark, link);
        return mark;
}

/* Marks one of the locks that the change names. */
static void add_lock(struct lock_flight *flight, const struct lock_name *name, const struct lock_change *change)
{
        struct mark *mark = add_mark(flight, LOCK, 0, name->text, name->size);

        if (mark->entries == 1)
                mark->slots = change->slots;
        /* A lock with slots can have several holders. Count the entries that only add one more holder, for
         * lock_flight_joins. */
        if (change->kind == LOCK_CHANGE_PREEMPT && change->slots != 0 && change->slots == mark->slots &&
            change->period_ms == 0)
                mark->joins++;
        if (change->kind == LOCK_CHANGE_GRANT)
                (void)add_mark(flight, GRANT, 0, name->text, name->size);
        if (lock_change_wants(change->kind) && change->session != 0)
                (void)add_mark(flight, WANT, change->session, name->text, name->size);
}

/* Marks the request's handle, and adds to the user's account all that the entry may add to the table, such as locks and
 * sessions. */
static void add_request(struct lock_flight *flight, const struct lock_change *change)
{
        struct mark *mark = add_mark(flight, REQUEST, 0, change->handle.bytes, sizeof(change->handle.bytes));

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

/* True if this change may expire or evict a session that has a lock-delay. If the table does not have the session, its
 * lock-delay is unknown, so the result is true. A CLOSE does not count, because no lock-delay begins if a client closes
 * its own session (L1). */
static bool may_delay(const struct lock_table *table, const struct lock_change *change)
{
        struct lock_session_view session;

        return lock_change_ends(change->kind) && change->kind != LOCK_CHANGE_CLOSE &&
               (!lock_table_find_session(table, change->session, &session) || session.delay_ms != 0);
}

void lock_flight_add(struct lock_flight *flight, const struct lock_table *table, uint64_t index,
                     const struct lock_change *change)
{
        struct names_view further = change->further;
        struct lock_name name;
        /* In these two kinds of change, the token identifies a period, and not a hold. */
        bool only_resets = change->kind == LOCK_CHANGE_RESET_PERIOD || change->kind == LOCK_CHANGE_REMOVE_JOB;

        assert(index > flight->last);
        flight->last = index;
        /* A CANCEL affects its lock only if it removes a waiter. Its token is then the id of that waiter. */
        if (change->name.size > 0 && (change->kind != LOCK_CHANGE_CANCEL || change->token != 0))
                add_lock(flight, &change->name, change);
        while (names_view_take(&further, &name))
                add_lock(flight, &name, change);
        /* Two more changes can reset a period. One is a release with RUN_UNUSED, which means that the holder never
         * started its command. The other is an EVICT, whose token may identify a hold or a period. Both get the mark
         * PERIOD here, and the mark HOLD below. */
        if (only_resets || change->kind == LOCK_CHANGE_EVICT ||
            (change->kind == LOCK_CHANGE_RELEASE && change->run == RUN_UNUSED))
                (void)add_mark(flight, PERIOD, change->token, NULL, 0);
        if (change->token != 0 && !only_resets)
                (void)add_mark(flight, HOLD, change->token, NULL, 0);
        if (change->kind == LOCK_CHANGE_EXTEND)
                (void)add_mark(flight, EXTENSION, change->token, NULL, 0);
        /* A change names a session either to ask for a lock in that session, or to end the session. */
        if (change->session != 0 && !lock_change_wants(change->kind))
                (void)add_mark(flight, SESSION, change->session, NULL, 0);
        if (lock_change_ends(change->kind))
                flight->last_end = index;
        if (may_delay(table, change))
                flight->last_delay = index;
        /* An entry that the leader makes by itself, such as an expiry, has no request id, and is charged to no user. */
        if (lock_change_is_leaders(change->kind))
                return;
        add_request(flight, change);
        /* A break, or the release of another client's fixed lease, does not assign a client id to its user. */
        if (change->kind != LOCK_CHANGE_BREAK && !change->by_other)
                (void)add_mark(flight, CLIENT, assigns_id(table, change), change->client.text, change->client.size);
}

static void drop_mark(struct lock_flight *flight, struct mark *mark)
{
        RB_REMOVE(mark_tree, &flight->marks[mark->hash % BUCKETS], mark);
        TAILQ_REMOVE(&flight->order, mark, link);
        /* Subtract what add_request has added. Other marks have no account, and lock_account_take ignores NULL. An
         * account is freed when all its counts are 0. Each request counts one result, and the loop subtracts the
         * results last, so it never uses a freed account. */
        lock_account_take(&flight->accounts, mark->account, LOCK_LIMIT_BYTES, mark->bytes);
        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit <= LOCK_LIMIT_RESULTS && mark->account; limit++) {
                flight->adds[limit] -= mark->adds[limit];
                lock_account_take(&flight->accounts, mark->account, limit, mark->adds[limit]);
        }
        spares_put(&flight->spare_marks, mark);
}

static void drop_until(struct lock_flight *flight, uint64_t index)
{
        struct mark *mark;

        while ((mark = TAILQ_FIRST(&flight->order)) && mark->index <= index)
                drop_mark(flight, mark);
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
        spares_clear(&flight->spare_marks);
}

bool lock_flight_moves(const struct lock_flight *flight, const struct lock_name *name)
{
        return find_lock(flight, name);
}

bool lock_flight_lets_in(const struct lock_flight *flight, const struct lock_name *name)
{
        return find_mark(flight, GRANT, 0, name->text, name->size);
}

bool lock_flight_wants(const struct lock_flight *flight, const struct lock_name *name, uint64_t session)
{
        return find_mark(flight, WANT, session, name->text, name->size);
}

bool lock_flight_gives_up(const struct lock_flight *flight, uint64_t id)
{
        return find_mark(flight, HOLD, id, NULL, 0);
}

bool lock_flight_extends(const struct lock_flight *flight, uint64_t token)
{
        return find_mark(flight, EXTENSION, token, NULL, 0);
}

bool lock_flight_resets(const struct lock_flight *flight, uint64_t token)
{
        return find_mark(flight, PERIOD, token, NULL, 0);
}

bool lock_flight_ends(const struct lock_flight *flight, uint64_t session)
{
        return find_mark(flight, SESSION, session, NULL, 0);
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

        /* The key of a CLIENT mark includes the result of assigns_id from the time when the entry was appended. With
         * "true", the entry assigns the id to a user. With "false", it only uses the id. But if the table has forgotten
         * the id since then, that entry will assign it too. */
        return find_mark(flight, CLIENT, true, client->text, client->size) ||
               (find_mark(flight, CLIENT, false, client->text, client->size) &&
                !lock_table_find_client(table, client, &view));
}

bool lock_flight_answers(const struct lock_flight *flight, struct id128 handle)
{
        return find_mark(flight, REQUEST, 0, handle.bytes, sizeof(handle.bytes));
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
        const struct mark *mark = find_lock(flight, name);

        if (!mark)
                return 0;
        return mark->joins == mark->entries && mark->slots == slots ? mark->joins : SIZE_MAX;
}

void lock_flight_close(struct lock_flight *flight, const struct lock_name *name)
{
        struct mark *mark = find_lock(flight, name);

        if (mark)
                mark->closed = true;
}

bool lock_flight_is_closed(const struct lock_flight *flight, const struct lock_name *name)
{
        const struct mark *mark = find_lock(flight, name);

        return mark && mark->closed;
}

size_t lock_flight_adds(const struct lock_flight *flight, enum lock_limit limit)
{
        return flight->adds[limit];
}

const struct lock_account *lock_flight_account(const struct lock_flight *flight, const struct principal *principal)
{
        return lock_account_find(&flight->accounts, principal);
}

/* The lock room: each pair of an entry in flight and a request. The request is decided as after the entry, or later. */
#include <check.h>
#include <string.h>

#include "unit/lock_kit.h"
#include "unit/suite.h"

/* Alice holds a, for which bob waits; b with others; c in a session, once in a period; and d and e at once. */
static struct lock_request of_a_kind(unsigned kind)
{
        static const uint8_t name_e[] = { 1, 'e' };
        struct lock_request request;

        switch (kind) {
        case 0:
                return request_of(LOCK_CHANGE_PREEMPT, "carol", "a");
        case 1:
                return wait_of("carol", "a", 5000);
        case 2:
                return release_of("alice", "a", 2);
        case 3:
                return release_of("bob", "a", 3);
        case 4:
                return of_hold(LOCK_CHANGE_KEEP, "alice", "a", 2);
        case 5:
        case 6:
                request = of_hold(LOCK_CHANGE_BREAK, "carol", "a", 2);
                request.now = kind == 6;
                return request;
        case 7:
                return of_session(LOCK_RENEW, "alice", 2);
        case 8:
                return of_session(LOCK_CHANGE_CLOSE, "bob", 3);
        case 9:
                return with_slots(3, request_of(LOCK_CHANGE_PREEMPT, "carol", "b"));
        case 10:
                return release_of("alice", "b", 4);
        case 11:
                return of_session(LOCK_CHANGE_CLOSE, "alice", 1);
        case 12:
                return of_session(LOCK_RENEW, "alice", 1);
        case 13:
                return in_session("alice", "f", 1);
        case 14:
                return waiting(in_session("alice", "c", 1));
        case 15:
                return release_of("alice", "c", 5);
        case 16:
                return release_of("alice", "d", 6);
        case 17:
                return release_of("alice", "e", 6);
        case 18:
                request = wait_of("carol", "d", 5000);
                request.further = (struct names_view){ .data = name_e, .size = sizeof(name_e), .count = 1 };
                return request;
        case 19:
                return request_of(LOCK_CHANGE_PREEMPT, "carol", "f");
        case 20:
                request = request_of(LOCK_CHANGE_OPEN, "alice", NULL);
                request.ttl_ms = 5000;
                return request;
        case 21:
                return request_of(LOCK_CHANGE_CLIENT, "dan", NULL);
        case 22:
                request = wait_of("carol", "c", 5000);
                request.period_ms = 60000;
                return request;
        case 23:
        case 24:
                request = kind == 23 ? release_of("alice", "b", 4) : release_of("carol", "b", 8);
                request.kind = LOCK_CHANGE_BEGIN;
                request.period_ms = 60000;
                return request;
        case 25:
                request = release_of("alice", "c", 5);
                request.run = RUN_UNUSED;
                return request;
        }
        request = wait_of("bob", "a", 5000);
        request.kind = LOCK_CHANGE_CANCEL;
        request.ttl_ms = 0;
        request.wait = false;
        memset(&request.handle, 0, sizeof(request.handle));
        request.handle.bytes[0] = 3; /* as which he waits */
        return request;
}

#define KINDS 27

/* What operators and the leader do to the same locks, without a request. */
static const struct own_entry {
        enum lock_change_kind kind;
        uint64_t session, token;
        const char *lock, *client;
} own_entries[] = {
        { LOCK_CHANGE_EXPIRE, .session = 1, .client = "alice" },
        { LOCK_CHANGE_EXPIRE, .session = 2, .client = "alice" },
        { LOCK_CHANGE_EXPIRE, .session = 3, .client = "bob" },
        { LOCK_CHANGE_GRANT, .lock = "a", .client = "bob" },
        { LOCK_CHANGE_EVICT, .session = 1, .client = "alice" },
        { LOCK_CHANGE_EVICT, .token = 3, .client = "bob" },
        { LOCK_CHANGE_EVICT, .lock = "a", .token = 2, .client = "alice" },
        { LOCK_CHANGE_EVICT, .lock = "c", .token = 5, .client = "alice" },
        { LOCK_CHANGE_RESET_PERIOD, .lock = "c", .token = 5, .client = "alice" },
};

#define OWN_ENTRIES (sizeof(own_entries) / sizeof(own_entries[0]))

static struct lock_change change_of(const struct own_entry *entry)
{
        struct lock_change change = end_of(entry->session, entry->client);

        change.kind = entry->kind;
        change.token = entry->token;
        if (entry->lock)
                ck_assert(lock_name_set(&change.name, entry->lock, strlen(entry->lock)));
        return change;
}

static void set_up(void)
{
        struct lock_request request = in_session("alice", "b", open_session("alice", 5000));

        ck_assert_uint_eq(index_next, 2);
        (void)make(lease_of("alice", "a", 5000));
        request = wait_of("bob", "a", 5000);
        memset(&request.handle, 0, sizeof(request.handle));
        request.handle.bytes[0] = 3;
        (void)make(request);
        (void)make(with_slots(3, request_of(LOCK_CHANGE_PREEMPT, "alice", "b")));
        request = in_session("alice", "c", 1);
        request.period_ms = 60000;
        (void)make(request);
        request = lease_of("alice", "d", 5000);
        request.further = (struct names_view){ .data = (const uint8_t *)"\1e", .size = 2, .count = 1 };
        (void)make(request);
        (void)hold("carol", "z");
        (void)make(with_slots(3, request_of(LOCK_CHANGE_PREEMPT, "carol", "b")));
}

/* So a contended lock changes hands without a pause: its holder gives it back while others come to wait, and leave. */
static bool is_never_late(unsigned first, unsigned second)
{
        static const unsigned on_the_way = 1u << 1 | 1u << 2 | 1u << 3 | 1u << 13 | 1u << 19 | 1u << 20 | 1u << 21;

        return first != second && (on_the_way & 1u << first) && (on_the_way & 1u << second) &&
               (first + second != 13 + 19);
}

static void compare_with(const struct lock_change *first, const struct lock_request *second, bool must_decide)
{
        struct lock_decision before, after;

        (void)append_change(*first);
        before = decide(*second);
        apply_next();
        after = decide(*second);
        ck_assert_int_ne(after.outcome, LOCK_LATER);
        ck_assert(before.outcome != LOCK_LATER || !must_decide);
        expect_same(second, &before, &after);
        if (before.outcome == LOCK_ACCEPTED)
                apply(index_next++, &before.change);
}

FIXTURE(lock_setup, lock_teardown)

TEST_LOOP(request_is_decided_as_after_the_request_in_flight_or_later, 0, KINDS *KINDS)
{
        struct lock_request first = of_a_kind((unsigned)_i / KINDS), second = of_a_kind((unsigned)_i % KINDS);
        struct lock_decision entry;

        handle_next = 100;
        set_up();
        first.cluster_ms = second.cluster_ms = index_next * 10;
        entry = decide(first);
        if (entry.outcome == LOCK_ACCEPTED)
                compare_with(&entry.change, &second, is_never_late((unsigned)_i / KINDS, (unsigned)_i % KINDS));
}

TEST_LOOP(request_is_decided_as_after_an_entry_that_nobody_requested_or_later, 0, OWN_ENTRIES *KINDS)
{
        const struct lock_change first = change_of(&own_entries[(unsigned)_i / KINDS]);
        struct lock_request second = of_a_kind((unsigned)_i % KINDS);

        handle_next = 100;
        set_up();
        second.cluster_ms = index_next * 10;
        compare_with(&first, &second, false);
}

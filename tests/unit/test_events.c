/* What became of locks, as a table tells it, and the bounded memory of it. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "lock/events.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

static struct lock_events *events;
static size_t holder_size;

static void setup(void)
{
        lock_setup();
        events = lock_events_new(0);
        lock_table_set_events(table, events);
}

static void teardown(void)
{
        lock_teardown();
        lock_events_free(events);
}

static uint64_t grant(const char *lock, uint64_t session, uint32_t ttl_ms)
{
        static const struct holder holder = { .note = "for a test" };
        struct lock_request request = in_session("ann", lock, session);
        struct bytes bytes = { 0 };
        uint64_t token;

        holder_put(&bytes, &holder);
        holder_size = bytes.size;
        request.holder = (struct holder_view){ .data = bytes.data, .size = (uint16_t)bytes.size };
        request.ttl_ms = ttl_ms;
        token = make(request);
        bytes_done(&bytes);
        return token;
}

static uint64_t end(enum lock_change_kind kind, uint64_t session)
{
        if (kind == LOCK_CHANGE_CLOSE)
                return make(of_session(kind, "ann", session));
        expire(session, "ann");
        return index_next - 1;
}

static size_t count_after(uint64_t after)
{
        struct lock_events_cursor cursor = lock_events_seek(events, after);
        struct lock_event event;
        size_t count = 0;

        while (lock_events_next(events, &cursor, &event))
                count++;
        return count;
}

static struct lock_event newest(void)
{
        struct lock_events_cursor cursor = lock_events_seek(events, index_next - 2);
        struct lock_event event;

        ck_assert(lock_events_next(events, &cursor, &event));
        return event;
}

static void expect(enum lock_event_kind kind, const char *lock, uint64_t token, uint64_t session)
{
        struct lock_event event = newest();

        ck_assert_int_eq(event.kind, kind);
        ck_assert_uint_eq(event.index, index_next - 1);
        ck_assert_uint_eq(event.wall_ms, 1000 + event.index);
        ck_assert_uint_eq(event.name_size, strlen(lock));
        ck_assert_mem_eq(event.name, lock, event.name_size);
        ck_assert_uint_eq(event.client_size, 3);
        ck_assert_mem_eq(event.client, "ann", 3);
        ck_assert_uint_eq(event.token, token);
        ck_assert_uint_eq(event.session, session);
        ck_assert_uint_eq(event.holder.size, kind == LOCK_EVENT_GRANTED ? holder_size : 0);
}

FIXTURE(setup, teardown)

TEST_LOOP(holds_of_a_lock_that_is_held_together_are_told_each_with_how, 0, 2)
{
        const uint16_t slots = _i == 0 ? SLOTS_SHARED : 2;
        uint64_t tokens[2];

        holder_size = 0;
        for (unsigned i = 0; i < 2; i++) {
                tokens[i] = make(with_slots(slots, request_of(LOCK_CHANGE_PREEMPT, "ann", "a")));
                expect(LOCK_EVENT_GRANTED, "a", tokens[i], 0);
                ck_assert_uint_eq(newest().slots, slots);
        }
        for (unsigned i = 0; i < 2; i++) {
                give_back("ann", "a", tokens[i]);
                expect(LOCK_EVENT_RELEASED, "a", tokens[i], 0);
                ck_assert_uint_eq(newest().slots, slots);
        }
        (void)grant("a", 0, 0);
        ck_assert_uint_eq(newest().slots, 0);
}

TEST(lease_is_told_as_released_expired_or_closed)
{
        uint64_t token = grant("a", 0, 5000);

        expect(LOCK_EVENT_GRANTED, "a", token, token);
        ck_assert_uint_eq(newest().ttl_ms, 5000);
        give_back("ann", "a", token);
        expect(LOCK_EVENT_RELEASED, "a", token, token);
        token = grant("a", 0, 5000);
        end(LOCK_CHANGE_EXPIRE, token);
        expect(LOCK_EVENT_EXPIRED, "a", token, token);
        token = grant("a", 0, 5000);
        end(LOCK_CHANGE_CLOSE, token);
        expect(LOCK_EVENT_CLOSED, "a", token, token);
}

TEST(holds_and_waits_are_counted_by_how_long_they_lasted)
{
        uint64_t token = grant("a", 0, 0);   /* at 10 ms */

        wait_for("bob", "a");                /* at 20 ms */
        index_next = 101;
        give_back("ann", "a", token);        /* at 1010 ms */
        ck_assert_uint_eq(lock_events_holds(events)->counts[2], 1);
        ck_assert_uint_eq(lock_events_holds(events)->sum_ms, 1000);
        ck_assert_uint_eq(lock_events_waits(events)->counts[2], 1);
        ck_assert_uint_eq(lock_events_waits(events)->sum_ms, 990);
}

static uint64_t open_with(unsigned locks)
{
        uint64_t session = open_session("ann", 5000);
        char name[32];

        for (unsigned i = 0; i < locks; i++) {
                (void)snprintf(name, sizeof(name), "lock/%u", i);
                grant(name, session, 0);
        }
        return session;
}

/* What one entry cannot free is freed by more of them, which the leader calls expiries, whatever the first was. */
static void end_in_steps(enum lock_change_kind kind, enum lock_event_kind want)
{
        uint64_t session = open_with(60), ended = end(kind, session);
        struct lock_events_cursor cursor;
        struct lock_event event;
        size_t count = 0;

        ck_assert_uint_eq(count_after(ended - 1), LOCK_FREED_PER_ENTRY);
        end(LOCK_CHANGE_EXPIRE, session);
        cursor = lock_events_seek(events, ended - 1);
        for (; lock_events_next(events, &cursor, &event); count++) {
                ck_assert_int_eq(event.kind, want);
                ck_assert_uint_eq(event.session, session);
        }
        ck_assert_uint_eq(count, 60);
}

TEST(session_that_ends_frees_all_that_it_holds_for_one_cause)
{
        end_in_steps(LOCK_CHANGE_EXPIRE, LOCK_EVENT_EXPIRED);
        end_in_steps(LOCK_CHANGE_CLOSE, LOCK_EVENT_CLOSED);
}

/* The table as it was in between is read back from its images: the cause is part of the state. */
TEST(cause_survives_a_restart_in_the_middle_of_an_end)
{
        uint64_t session = open_with(60), before;

        end(LOCK_CHANGE_CLOSE, session);
        before = index_next - 1;
        restart();
        lock_table_set_events(table, events);
        end(LOCK_CHANGE_EXPIRE, session);
        ck_assert_int_eq(newest().kind, LOCK_EVENT_CLOSED);
        ck_assert_uint_eq(count_after(before), 60 - LOCK_FREED_PER_ENTRY);
}

/* The longest events there are fill it soon. */
static void add_long(uint64_t at, unsigned count)
{
        static const uint8_t holder[LIMIT_HOLDER_BYTES];
        static const char text[LIMIT_LOCK_NAME_BYTES];

        for (unsigned i = 0; i < count; i++)
                lock_events_add(events, &(struct lock_event){ .kind = LOCK_EVENT_GRANTED, .index = at, .token = i + 1, .name = text, .client = text,
                                                              .name_size = sizeof(text), .client_size = LIMIT_CLIENT_ID_BYTES,
                                                              .holder = { .data = holder, .size = sizeof(holder) } });
}

TEST(memory_is_bounded_and_says_from_where_on_it_is_whole)
{
        uint64_t at = 1, floor;

        for (; at <= 400; at++)
                add_long(at, LIMIT_ENTRY_RECORDS);
        floor = lock_events_floor(events);
        ck_assert_uint_gt(floor, 300);
        ck_assert_uint_lt(floor, 400);
        /* Whole entries, also of the first of them. */
        for (; floor < 400; floor++)
                ck_assert_uint_eq(count_after(floor), (400 - floor) * LIMIT_ENTRY_RECORDS);
}

TEST(less_memory_has_the_newest_of_the_same_events)
{
        uint64_t at = 1, floor;

        lock_events_limit(events, LIMIT_EVENTS_BYTES / 2);
        for (; at <= 400; at++)
                add_long(at, 10);
        ck_assert_uint_eq(lock_events_floor(events), 0);
        lock_events_limit(events, LIMIT_EVENTS_UNWATCHED_BYTES);
        floor = lock_events_floor(events);
        ck_assert_uint_gt(floor, 200);
        ck_assert_uint_lt(floor, 400);
        ck_assert_uint_eq(count_after(floor), (400 - floor) * 10);
        /* More memory brings nothing back, but fills again. */
        lock_events_limit(events, LIMIT_EVENTS_BYTES);
        for (; at <= 800; at++)
                add_long(at, 10);
        ck_assert_uint_eq(lock_events_floor(events), floor);
        ck_assert_uint_eq(count_after(floor), (800 - floor) * 10);
}

TEST(what_was_cleared_begins_anew)
{
        uint64_t generation = lock_events_generation(events);

        add_long(1, 100);
        lock_events_clear(events, 1000);
        ck_assert_uint_eq(lock_events_floor(events), 1000);
        ck_assert_uint_ne(lock_events_generation(events), generation);
        ck_assert_uint_eq(count_after(1000), 0);
        add_long(1001, 2);
        ck_assert_uint_eq(count_after(1000), 2);
        ck_assert_uint_eq(count_after(1001), 0);
}

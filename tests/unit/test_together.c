/* The lock room: several locks at once, all or nothing, as one lease; and who waits for several. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "lock/record.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define MANY 50000

/* Each character but the first is the name of a further lock. */
static struct lock_request with_further(struct lock_request request, const char *locks)
{
        static uint8_t data[32][2 * LIMIT_LOCKS_AT_ONCE];
        static unsigned next;
        uint8_t *bytes = data[next++ % 32];

        request.further = (struct names_view){ .data = bytes };
        for (size_t i = 1; locks[i] != '\0'; i++) {
                bytes[request.further.size++] = 1;
                bytes[request.further.size++] = (uint8_t)locks[i];
                request.further.count++;
        }
        return request;
}

static struct lock_name first_of(const char *locks)
{
        return (struct lock_name){ .size = 1, .text = { locks[0] } };
}

static struct lock_request several(const char *client, const char *locks)
{
        const struct lock_name first = first_of(locks);

        return with_further(lease_of(client, first.text, 5000), locks);
}

static struct lock_request several_in(const char *client, const char *locks, uint64_t session)
{
        const struct lock_name first = first_of(locks);

        return with_further(in_session(client, first.text, session), locks);
}

/* So many of these are held by the client under the token. */
static unsigned count_owned(const char *locks, const char *client, uint64_t token)
{
        unsigned count = 0;
        struct lock_view view;

        for (size_t i = 0; locks[i] != '\0'; i++) {
                const struct lock_name name = first_of(&locks[i]);

                count += lock_table_find_hold(table, &name, token, &view) && strcmp(view.owner, client) == 0;
        }
        return count;
}

static bool session_is_there(uint64_t session)
{
        struct lock_session_view view;

        return lock_table_find_session(table, session, &view);
}

FIXTURE(lock_setup, lock_teardown)

TEST(who_waits_leaves_under_the_name_of_each)
{
        uint64_t cid;

        (void)make(several("alice", "a"));
        cid = make(waiting(several("cid", "abc")));
        ck_assert_int_eq(decide(release_of("dan", "c", cid)).outcome, LOCK_NOT_OWNER);
        ck_assert_int_eq(decide(release_of("cid", "d", cid)).outcome, LOCK_NOT_OWNER);
        (void)give_back("cid", "c", cid);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 0);
}

TEST(in_a_session_all_are_had_again_together_and_not_in_part)
{
        uint64_t session = open_session("alice", 5000), token;
        const struct lock_request both = several_in("alice", "ab", session);
        struct lock_request more = several_in("alice", "abc", session);

        token = make(both);
        ck_assert_int_eq(decide(both).outcome, LOCK_REPEATED);
        ck_assert_int_eq(decide(several_in("alice", "ab", session)).outcome, LOCK_REENTERED);
        ck_assert_int_eq(decide(several_in("alice", "b", session)).outcome, LOCK_REENTERED);
        ck_assert_int_eq(decide(more).outcome, LOCK_HELD);
        ck_assert_int_eq(decide(waiting(more)).outcome, LOCK_HELD);  /* it would wait for itself */
        ck_assert_uint_eq(count_owned("ab", "alice", token), 2);
}

TEST(a_try_is_refused_though_sessions_end_elsewhere)
{
        uint64_t z;

        (void)make(several("alice", "c"));
        z = make(several("alice", "z"));
        (void)make(waiting(several("bob", "ac")));
        (void)make(waiting(several("cid", "ab")));
        (void)append_change(end_of(z, "alice"));
        ck_assert_int_eq(decide(several("dan", "b")).outcome, LOCK_HELD);
}

TEST(a_try_waits_for_what_is_said_of_who_is_first)
{
        uint64_t alice = make(several("alice", "c")), cid;
        struct lock_request request;

        (void)make(waiting(several("bob", "ac")));
        cid = make(waiting(several("cid", "ab")));
        request = release_of("cid", "a", cid);
        (void)append(request);
        ck_assert_int_eq(decide(several("dan", "b")).outcome, LOCK_LATER);
        lock_flight_clear(flight);
        index_next--;
        (void)make(request);
        ck_assert_int_eq(decide(several("dan", "b")).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(several("dan", "ab")).outcome, LOCK_HELD);
        (void)append(release_of("alice", "c", alice));
        ck_assert_int_eq(decide(several("dan", "a")).outcome, LOCK_HELD);        /* bob waits for it, or has it */
}

/* A session that waits for as many as may be in each of its requests, each in the way of others, ends in so many entries as it takes. */
TEST(what_one_entry_does_has_a_bound_with_several_too)
{
        uint64_t session = open_session("alice", 5000), a = make(several("bob", "a")), held = session;
        struct lock_session_view view;
        unsigned entries = 0;

        for (unsigned i = 0; i < 3 * LOCK_FREED_PER_ENTRY; i++)
                (void)make(waiting(several_in("alice", "abcdefgh", session)));
        for (unsigned i = 0; i < 3 * LOCK_FREED_PER_ENTRY; i++)
                (void)make(waiting(several("cid", "bcdefgh")));
        ck_assert(lock_table_find_session(table, session, &view));
        held = view.held;
        while (session_is_there(session)) {
                uint64_t before = held;

                expire(session, "alice");
                held = lock_table_find_session(table, session, &view) ? view.held : 0;
                ck_assert_uint_le((before - held) * LIMIT_LOCKS_AT_ONCE, LOCK_FREED_PER_ENTRY + LIMIT_LOCKS_AT_ONCE);
                entries++;
        }
        ck_assert_uint_ge(entries, 3 * LIMIT_LOCKS_AT_ONCE);
        ck_assert(is_owned("b"));
        (void)give_back("bob", "a", a);
        ck_assert(!is_owned("a"));
}

/* Those who went with their session are passed over, but not each for each. */
TEST(a_session_that_waits_for_much_ends_in_short)
{
        uint64_t session = open_session("alice", 5000), bob = make(several("bob", "a")), index;

        for (unsigned i = 0; i < MANY; i++)
                (void)make(waiting(several_in("alice", "ab", session)));
        (void)make(waiting(several("cid", "ab")));
        while (session_is_there(session))
                expire(session, "alice");
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 1);
        index = give_back("bob", "a", bob);
        ck_assert_uint_eq(count_owned("ab", "cid", index), 2);
}

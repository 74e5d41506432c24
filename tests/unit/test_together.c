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

static struct lock_request wait_several(const char *client, const char *locks)
{
        struct lock_request request = several(client, locks);

        request.wait = true;
        return request;
}

static struct lock_request several_in(const char *client, const char *locks, uint64_t session)
{
        const struct lock_name first = first_of(locks);

        return with_further(in_session(client, first.text, session), locks);
}

static struct lock_request break_of(const char *lock, uint64_t token, bool now)
{
        struct lock_request request = request_of(LOCK_CHANGE_BREAK, "operator", lock);

        request.token = token;
        request.now = now;
        return request;
}

static struct lock_request keep_of(const char *client, const char *lock, uint64_t token)
{
        struct lock_request request = request_of(LOCK_CHANGE_KEEP, client, lock);

        request.token = token;
        return request;
}

static uint64_t hold(const char *client, const char *locks)
{
        const struct lock_request request = several(client, locks);

        return make(&request);
}

static uint64_t wait_for(const char *client, const char *locks)
{
        const struct lock_request request = wait_several(client, locks);

        return make(&request);
}

static uint64_t give_back(const char *client, const char *lock, uint64_t token)
{
        const struct lock_request request = release_of(client, lock, token);

        return make(&request);
}

static enum lock_outcome outcome_of(const struct lock_request request)
{
        return decide(&request).outcome;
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

TEST(a_break_that_waits_for_the_lease_is_of_one_alone)
{
        uint64_t token = hold("alice", "ab");
        const struct lock_request release = release_of("alice", "a", token);

        ck_assert_int_eq(outcome_of(break_of("b", token, false)), LOCK_NOT_ALONE);
        (void)append(&release);
        ck_assert_int_eq(outcome_of(break_of("b", token, false)), LOCK_LATER);
        lock_flight_clear(flight);
        index_next--;
        (void)make(&release);
        ck_assert_int_eq(outcome_of(break_of("b", token, false)), LOCK_ACCEPTED);
}

TEST(who_keeps_one_of_a_lease_keeps_all)
{
        uint64_t token = hold("alice", "ab");
        const struct lock_request keep = keep_of("alice", "b", token);

        ck_assert_int_eq(outcome_of(of_session(LOCK_RENEW, "alice", token)), LOCK_RENEWED);
        (void)append(&keep);
        ck_assert_int_eq(outcome_of(of_session(LOCK_RENEW, "alice", token)), LOCK_LATER);
        ck_assert_int_eq(outcome_of(of_session(LOCK_CHANGE_CLOSE, "alice", token)), LOCK_LATER);
        lock_flight_clear(flight);
        index_next--;
        (void)make(&keep);
        ck_assert(!session_is_there(token));
        ck_assert_uint_eq(count_owned("ab", "alice", token), 2);
        expire(token, "alice");              /* it was on its way */
        ck_assert_uint_eq(count_owned("ab", "alice", token), 2);
}

TEST(who_waits_leaves_under_the_name_of_each)
{
        uint64_t cid;

        (void)hold("alice", "a");
        cid = wait_for("cid", "abc");
        ck_assert_int_eq(outcome_of(release_of("dan", "c", cid)), LOCK_NOT_OWNER);
        ck_assert_int_eq(outcome_of(release_of("cid", "d", cid)), LOCK_NOT_OWNER);
        (void)give_back("cid", "c", cid);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 0);
}

TEST(in_a_session_all_are_had_again_together_and_not_in_part)
{
        uint64_t session = open_session("alice", 5000), token;
        const struct lock_request both = several_in("alice", "ab", session);
        struct lock_request more = several_in("alice", "abc", session);

        token = make(&both);
        ck_assert_int_eq(decide(&both).outcome, LOCK_REPEATED);
        ck_assert_int_eq(outcome_of(several_in("alice", "ab", session)), LOCK_REENTERED);
        ck_assert_int_eq(outcome_of(several_in("alice", "b", session)), LOCK_REENTERED);
        ck_assert_int_eq(decide(&more).outcome, LOCK_HELD);
        more.wait = true;                    /* it would wait for itself */
        ck_assert_int_eq(decide(&more).outcome, LOCK_HELD);
        ck_assert_uint_eq(count_owned("ab", "alice", token), 2);
}

/* Who tries is told soon, whatever comes without a pause: the first in the queue waits for what nobody is about to give back. */
TEST(a_try_is_refused_though_others_come_to_wait)
{
        const struct lock_request dan = wait_several("dan", "a"), eve = wait_several("eve", "ab");

        (void)hold("alice", "a");
        (void)wait_for("cid", "ab");
        (void)append(&dan);
        ck_assert_int_eq(outcome_of(several("fay", "b")), LOCK_HELD);
        (void)append(&eve);
        ck_assert_int_eq(outcome_of(several("fay", "b")), LOCK_HELD);
}

TEST(a_try_is_refused_though_sessions_end_elsewhere)
{
        struct lock_change end;
        uint64_t z;

        (void)hold("alice", "c");
        z = hold("alice", "z");
        (void)wait_for("bob", "ac");
        (void)wait_for("cid", "ab");
        end = end_of(z, "alice");
        lock_flight_add(flight, table, index_next++, &end);
        ck_assert_int_eq(outcome_of(several("dan", "b")), LOCK_HELD);
}

TEST(a_try_waits_for_what_is_said_of_who_is_first)
{
        uint64_t alice = hold("alice", "c"), cid;
        struct lock_request request;

        (void)wait_for("bob", "ac");
        cid = wait_for("cid", "ab");
        request = release_of("cid", "a", cid);
        (void)append(&request);
        ck_assert_int_eq(outcome_of(several("dan", "b")), LOCK_LATER);
        lock_flight_clear(flight);
        index_next--;
        (void)make(&request);
        ck_assert_int_eq(outcome_of(several("dan", "b")), LOCK_ACCEPTED);
        request = several("dan", "ab");
        ck_assert_int_eq(decide(&request).outcome, LOCK_HELD);
        request = release_of("alice", "c", alice);
        (void)append(&request);
        ck_assert_int_eq(outcome_of(several("dan", "a")), LOCK_HELD);        /* bob waits for it, or has it */
}

/* A session that waits for as many as may be in each of its requests, each in the way of others, ends in so many entries as it takes. */
TEST(what_one_entry_does_has_a_bound_with_several_too)
{
        uint64_t session = open_session("alice", 5000), a = hold("bob", "a"), held = session;
        struct lock_session_view view;
        unsigned entries = 0;

        for (unsigned i = 0; i < 3 * LOCK_FREED_PER_ENTRY; i++) {
                struct lock_request request = several_in("alice", "abcdefgh", session);

                request.wait = true;
                (void)make(&request);
        }
        for (unsigned i = 0; i < 3 * LOCK_FREED_PER_ENTRY; i++)
                (void)wait_for("cid", "bcdefgh");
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
        uint64_t session = open_session("alice", 5000), bob = hold("bob", "a"), index;

        for (unsigned i = 0; i < MANY; i++) {
                struct lock_request request = several_in("alice", "ab", session);

                request.wait = true;
                (void)make(&request);
        }
        (void)wait_for("cid", "ab");
        while (session_is_there(session))
                expire(session, "alice");
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_WAITERS), 1);
        index = give_back("bob", "a", bob);
        ck_assert_uint_eq(count_owned("ab", "cid", index), 2);
}

TEST(they_come_back_from_the_disk)
{
        struct lock_table *other = lock_table_new();
        uint64_t alice = hold("alice", "ab"), index;

        (void)wait_for("cid", "abc");
        (void)wait_for("dan", "c");
        load_all(table, other);
        expect_equal(table, other);
        lock_table_free(table);
        table = other;
        ck_assert_uint_eq(queue_length("c"), 2);
        expire(alice, "alice");
        index = index_next - 1;
        ck_assert_uint_eq(count_owned("abc", "cid", index), 3);
        index = give_back("cid", "c", index);
        expect_owner("c", "dan", index);
}

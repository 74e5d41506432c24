/* dlockd/watch: what a node answers clients that watch locks. Time and the replica are the test's. */
#include "dlockd/clients/watch.h"

#include <string.h>

#include "base/cleanup.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define MANY 2000

struct asked {
        struct watcher watcher;
        struct wire_request request;
        struct bytes out;
        unsigned user;
        bool answered;
};

static struct lock_events *events;
static struct daemon node;
static struct watch_table *watch;
static struct asked asked, many[MANY];
static struct fair_lane lanes[2];
static struct wire_page page;
static struct wire_change changes[LIMIT_ENTRY_RECORDS];

/* --- the replica of this node --- */

const struct lock_events *replica_events(const struct replica *replica)
{
        (void)replica;
        return events;
}

void replica_limit_events(struct replica *replica, size_t bytes)
{
        (void)replica;
        lock_events_limit(events, bytes);
}

uint64_t replica_applied(const struct replica *replica)
{
        (void)replica;
        return index_next - 1;
}

int64_t replica_leader_age_ms(const struct replica *replica)
{
        (void)replica;
        return 7;
}

/* --- clients --- */

static bool has_room(struct watcher *watcher)
{
        (void)watcher;
        return true;
}

static struct bytes *out_of(struct watcher *watcher)
{
        return &((struct asked *)(void *)watcher)->out;
}

static void is_answered(struct watcher *watcher)
{
        ((struct asked *)(void *)watcher)->answered = true;
}

static void start_watch(struct asked *who, const char *name, bool exact, uint64_t after, uint16_t limit)
{
        bytes_clear(&who->out);
        who->answered = false;
        who->request = (struct wire_request){
                .type = WIRE_WATCH, .tag = 5, .exact = exact, .after_index = after, .limit = limit
        };
        who->request.name.size = (uint8_t)strlen(name);
        memcpy(who->request.name.text, name, strlen(name) + 1);
        watch_add(watch, &lanes[who->user], &who->watcher, &who->request, node.now + 1000);
}

/* The answer of a client is in page and changes. */
static void read_answer(const struct asked *who)
{
        struct wire_frame frame;
        struct bytes_reader rows;

        ck_assert(who->answered);
        ck_assert_int_eq(wire_frame_parse(who->out.data, who->out.size, LIMIT_CLIENT_REPLY_BYTES, &frame),
                         WIRE_FRAME_READY);
        ck_assert(wire_read_page(&frame, &page, &rows));
        ck_assert_uint_eq(page.tag, 5);
        ck_assert_uint_eq(page.index, index_next - 1);
        ck_assert_int_eq(page.leader_age_ms, 7);
        for (unsigned i = 0; i < page.count; i++)
                ck_assert(wire_read_change(&rows, &changes[i]));
}

/* Asks, and gets the answer in the same turn. */
static void look_at(const char *name, bool exact, uint64_t after, uint16_t limit)
{
        start_watch(&asked, name, exact, after, limit);
        (void)watch_turn(watch);
        read_answer(&asked);
}

static void expect(unsigned at, enum lock_event_kind kind, const char *lock, const char *client, uint64_t token)
{
        ck_assert_uint_lt(at, page.count);
        ck_assert_uint_eq(changes[at].kind, kind);
        ck_assert_str_eq(changes[at].lock.text, lock);
        ck_assert_str_eq(changes[at].client.text, client);
        ck_assert_uint_eq(changes[at].token, token);
}

static void setup(void)
{
        static const struct watch_owner owner = { .has_room = has_room, .out = out_of, .answered = is_answered };

        lock_setup();
        events = lock_events_new(0);
        lock_table_set_events(table, events);
        node.now = 1000;
        watch = watch_table_new(&node, &owner);
}

static void teardown(void)
{
        watch_table_free(watch);
        lock_teardown();
        lock_events_free(events);
        bytes_done(&asked.out);
        for (unsigned i = 0; i < MANY; i++)
                bytes_done(&many[i].out);
}

/* --- tests --- */

FIXTURE(setup, teardown)

TEST(changes_are_told_in_order_with_their_cause)
{
        const struct lock_request leased = lease_of("me", "w/lease", 1000);
        uint64_t a = hold("me", "w/a"), lease = make(leased), released, session, b, closed, expired;

        hold("me", "other");
        released = give_back("me", "w/a", a);
        session = open_session("you", 60000);
        b = make(in_session("you", "w/b", session));
        closed = make(of_session(LOCK_CHANGE_CLOSE, "you", session));
        expired = index_next;
        expire(lease, "me");

        look_at("w/", false, 0, 100);
        ck_assert_int_eq(page.outcome, WIRE_YES);
        ck_assert_uint_eq(page.count, 6);
        expect(0, LOCK_EVENT_GRANTED, "w/a", "me", a);
        expect(1, LOCK_EVENT_GRANTED, "w/lease", "me", lease);
        expect(2, LOCK_EVENT_RELEASED, "w/a", "me", a);
        expect(3, LOCK_EVENT_GRANTED, "w/b", "you", b);
        expect(4, LOCK_EVENT_CLOSED, "w/b", "you", b);
        expect(5, LOCK_EVENT_EXPIRED, "w/lease", "me", lease);
        ck_assert_uint_eq(changes[0].index, a);
        ck_assert_uint_eq(changes[2].index, released);
        ck_assert_uint_eq(changes[4].index, closed);
        ck_assert_uint_eq(changes[5].index, expired);
        ck_assert_uint_eq(changes[3].session, session);
        ck_assert_uint_eq(changes[3].ttl_ms, 60000);
        ck_assert_uint_eq(changes[5].session, lease);
        ck_assert_uint_eq(page.next_after, expired);
        ck_assert(!page.more);
        /* From any index on, and of one name alone. */
        look_at("w/", false, lease, 100);
        ck_assert_uint_eq(page.count, 4);
        expect(0, LOCK_EVENT_RELEASED, "w/a", "me", a);
        look_at("w/b", true, 0, 100);
        ck_assert_uint_eq(page.count, 2);
        start_watch(&asked, "w/", true, 0, 100);
        (void)watch_turn(watch);
        ck_assert(!asked.answered); /* a prefix of names, and no name */
        watch_remove(watch, &asked.watcher);
}

TEST(holds_that_share_a_lock_are_told_each)
{
        uint64_t tokens[3];

        for (unsigned i = 0; i < 3; i++) {
                struct lock_request request =
                        i == 0 ? lease_of("me", "w", 1000) : request_of(LOCK_CHANGE_PREEMPT, "me", "w");

                if (i == 2)
                        expire(tokens[0], "me");
                request.slots = 2;
                tokens[i] = make(request);
        }
        look_at("w", true, 0, 100);
        ck_assert_uint_eq(page.count, 4);
        expect(0, LOCK_EVENT_GRANTED, "w", "me", tokens[0]);
        expect(1, LOCK_EVENT_GRANTED, "w", "me", tokens[1]);
        expect(2, LOCK_EVENT_EXPIRED, "w", "me", tokens[0]);
        expect(3, LOCK_EVENT_GRANTED, "w", "me", tokens[2]);
        for (unsigned i = 0; i < 4; i++)
                ck_assert_uint_eq(changes[i].slots, 2);
}

/* The next page begins after an index, so an entry is on one page. */
TEST(page_has_whole_entries)
{
        uint64_t session, closed;
        char name[16];

        hold("me", "w/x");
        hold("me", "w/y");
        hold("me", "w/z");
        look_at("w/", false, 0, 2);
        ck_assert_uint_eq(page.count, 2);
        ck_assert_uint_eq(page.next_after, changes[1].index);
        ck_assert(page.more);

        session = open_session("me", 60000);
        for (unsigned i = 0; i < LOCK_FREED_PER_ENTRY; i++) {
                (void)snprintf(name, sizeof(name), "w/%u", i);
                make(in_session("me", name, session));
        }
        closed = make(of_session(LOCK_CHANGE_CLOSE, "me", session));
        look_at("w/", false, closed - 1, 10);
        ck_assert_uint_eq(page.count, LOCK_FREED_PER_ENTRY);
        for (unsigned i = 0; i < page.count; i++) {
                ck_assert_uint_eq(changes[i].kind, LOCK_EVENT_CLOSED);
                ck_assert_uint_eq(changes[i].index, closed);
        }
        ck_assert_uint_eq(page.next_after, closed);
}

TEST(watcher_waits_for_an_event_of_its_name)
{
        uint64_t token;

        start_watch(&asked, "w/", false, 0, 100);
        (void)watch_turn(watch);
        ck_assert(!asked.answered);
        hold("me", "other");
        (void)watch_turn(watch);
        ck_assert(!asked.answered);
        token = hold("me", "w/a");
        (void)watch_turn(watch);
        read_answer(&asked);
        ck_assert_uint_eq(page.count, 1);
        expect(0, LOCK_EVENT_GRANTED, "w/a", "me", token);
}

TEST(watcher_is_told_at_its_deadline_how_far_the_node_saw)
{
        uint64_t other;

        start_watch(&asked, "w/", false, 0, 100);
        (void)watch_turn(watch);
        other = hold("me", "other");
        node.now += 999;
        (void)watch_turn(watch);
        ck_assert(!asked.answered);
        node.now++;
        (void)watch_turn(watch);
        read_answer(&asked);
        ck_assert_int_eq(page.outcome, WIRE_YES);
        ck_assert_uint_eq(page.count, 0);
        ck_assert_uint_eq(page.next_after, other);
        ck_assert(!page.more);
}

/* A node that started, or got a snapshot, remembers only what came after that. */
TEST(client_is_told_that_the_node_does_not_remember)
{
        uint64_t grant = hold("me", "w/a"), floor, released;

        start_watch(&many[0], "w/", false, grant, 100);
        (void)watch_turn(watch);
        ck_assert(!many[0].answered);
        floor = hold("me", "w/missed");
        lock_events_clear(events, floor);
        (void)watch_turn(watch);
        read_answer(&many[0]);
        ck_assert_int_eq(page.outcome, WIRE_NO);
        ck_assert_uint_eq(page.log_first, floor);
        ck_assert_uint_eq(page.count, 0);

        look_at("w/", false, grant, 100);
        ck_assert_int_eq(page.outcome, WIRE_NO);
        ck_assert_uint_eq(page.log_first, floor);
        released = give_back("me", "w/a", grant);
        look_at("w/", false, floor, 100);
        ck_assert_int_eq(page.outcome, WIRE_YES);
        ck_assert_uint_eq(page.count, 1);
        ck_assert_uint_eq(changes[0].index, released);
}

/* The newest changes are always there. */
TEST(node_remembers_more_while_somebody_watches_it_and_for_ten_minutes)
{
        enum { CHANGES = 20000 };
        uint64_t seen = hold("me", "w/a"), last = seen;

        look_at("w/", false, 0, 1);
        for (unsigned i = 0; i < CHANGES; i++) {
                last = i % 2 ? hold("me", "other") : give_back("me", i ? "other" : "w/a", last);
                (void)watch_turn(watch);
        }
        node.now += LIMIT_EVENTS_WATCHED_MS - 1;
        (void)watch_turn(watch);
        ck_assert_uint_eq(lock_events_floor(events), 0);
        node.now++;
        (void)watch_turn(watch);
        ck_assert_uint_gt(lock_events_floor(events), seen);
        look_at("other", true, last - 1000, 100);
        ck_assert_int_eq(page.outcome, WIRE_YES);
        look_at("w/", false, seen, 100);
        ck_assert_int_eq(page.outcome, WIRE_NO);
}

/* Each turn answers a bounded number of them, and says that there is more to do. */
TEST(many_watchers_are_answered_over_some_turns)
{
        unsigned answered = 0, turns = 0;
        uint64_t token;
        char name[16];

        for (unsigned i = 0; i < MANY; i++) {
                (void)snprintf(name, sizeof(name), "own/%u", i);
                start_watch(&many[i], i % 2 ? "all/" : name, false, 0, 100);
        }
        while (watch_turn(watch))
                ;
        hold("me", "none");
        ck_assert(!watch_turn(watch));
        token = hold("me", "all/x");
        for (bool more = true; more; turns++) {
                unsigned before = answered;

                more = watch_turn(watch);
                answered = 0;
                for (unsigned i = 0; i < MANY; i++)
                        answered += many[i].answered;
                ck_assert_uint_le(answered - before, LIMIT_WATCHES_PER_TURN);
        }
        ck_assert_uint_eq(turns, 2);
        for (unsigned i = 0; i < MANY; i++) {
                ck_assert(many[i].answered == (i % 2 == 1));
                if (i % 2 == 0) {
                        watch_remove(watch, &many[i].watcher);
                        continue;
                }
                read_answer(&many[i]);
                expect(0, LOCK_EVENT_GRANTED, "all/x", "me", token);
        }
}

TEST(watcher_does_not_wait_for_all_watchers_of_another_user)
{
        uint64_t token;

        for (unsigned i = 0; i < MANY; i++)
                start_watch(&many[i], "w/", false, 0, 100);
        asked.user = 1;
        start_watch(&asked, "w/", false, 0, 100);
        while (watch_turn(watch))
                ;
        token = hold("me", "w/a");
        ck_assert(watch_turn(watch));
        read_answer(&asked);
        expect(0, LOCK_EVENT_GRANTED, "w/a", "me", token);
        look_at("w/", false, 0, 100);
        ck_assert(!many[MANY - 1].answered);
        while (watch_turn(watch))
                ;
}

/* replica: how many rows the base snapshots have, and how far they lag (SAFETY.md S5).
 *
 * One node is the whole cluster. Its clock stands still unless a test moves it, so only the load causes snapshots. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/limits.h"
#include "replica/backlog.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

/* The README of store/ promises these limits. The entry that reaches a limit may exceed it. */
#define SMALL_ROWS (1024 + LIMIT_ENTRY_RECORDS)
#define MOST_ROWS (32768 + LIMIT_ENTRY_RECORDS)
#define MOST_LOCKS (10240 + LIMIT_ENTRY_RECORDS)
#define MOST_ENTRIES 65536
#define MOST_BYTES (16 * 1024 * 1024)

/* Rows that a node writes for itself, such as the sum. */
#define OWN_ROWS 8
#define CLIENTS_MAX 12000
#define LEASE_MS 30000

static struct client {
        uint64_t seq, token;
} clients[CLIENTS_MAX];

/* Counts the base snapshots since the test began, or since it has cleared this. */
static struct tally {
        uint64_t snapshots, rows;
        uint64_t most_rows, most_entries; /* of one snapshot */
} tally;

static struct replica *replica;
static uint64_t base_index, unanswered;

static void carry_out_effects(void)
{
        const struct replica_effects *effects = replica_effects(replica);
        const uint64_t persist_id = effects->raft->persist_id;

        for (size_t i = 0; i < effects->answer_count; i++) {
                clients[effects->answers[i].origin.tag].token = effects->answers[i].token;
                if (effects->answers[i].outcome == LOCK_YES)
                        unanswered--;
        }
        if (effects->base) {
                tally.snapshots++;
                tally.rows += effects->record_count;
                tally.most_rows = MAX(tally.most_rows, (uint64_t)effects->record_count);
                tally.most_entries = MAX(tally.most_entries, effects->base->index - base_index);
                base_index = effects->base->index;
        }
        replica_effects_clear(replica);
        if (persist_id != 0)
                raft_persisted(replica_raft(replica), persist_id);
}

static void work_until_idle(void)
{
        uint64_t applied;

        do {
                applied = replica_applied(replica);
                replica_turn(replica);
                carry_out_effects();
                replica_apply(replica);
                carry_out_effects();
        } while (replica_applied(replica) > applied || replica_has_more(replica));
        ck_assert_uint_eq(unanswered, 0);
}

static void pass_time(uint64_t ms)
{
        for (const uint64_t end = now + ms; now < end;) {
                now += 50;
                replica_tick(replica, now, now);
                work_until_idle();
        }
}

struct load {
        unsigned clients;
        uint32_t ttl_ms;
        int name_bytes;      /* at least */
        unsigned first_lock; /* the number of the first client's lock */
};

/* Each client makes this change to a lock of its own. */
static void let_all_ask(const struct load *load, enum lock_change_kind kind)
{
        struct lock_request request = request_of(kind, 1, 1, "client", "lock");

        for (unsigned i = 0; i < load->clients; i++) {
                request.client.size = (uint8_t)sprintf(request.client.text, "client-%u", i);
                request.name.size = (uint8_t)sprintf(request.name.text, "%0*u", load->name_bytes, load->first_lock + i);
                memcpy(request.handle.bytes + 8, &i, sizeof(i));
                request.seq = ++clients[i].seq;
                if (kind == LOCK_CHANGE_PREEMPT)
                        request.ttl_ms = load->ttl_ms;
                else
                        request.token = clients[i].token;
                replica_request(replica, &(struct replica_origin){ .connection = 1, .tag = i }, &request, now + 60000);
                if (++unanswered == LIMIT_CLIENT_WORK_PER_TURN)
                        work_until_idle();
        }
        work_until_idle();
}

static void acquire_and_release(const struct load *load, unsigned entries)
{
        for (unsigned done = 0; done < entries; done += 2 * load->clients) {
                let_all_ask(load, LOCK_CHANGE_PREEMPT);
                let_all_ask(load, LOCK_CHANGE_RELEASE);
        }
}

/* A new client needs its rows under any rule, so they do not count. */
static void introduce_clients(const struct load *load)
{
        let_all_ask(load, LOCK_CHANGE_PREEMPT);
        pass_time(1000);
        tally = (struct tally){ 0 };
        let_all_ask(load, LOCK_CHANGE_RELEASE);
}

static void setup(void)
{
        for (size_t id = 0; id <= NODES; id++)
                own_level[id] = RAFT_FEATURE_LEVEL;
        start(1);
        replica = nodes[1].replica;
        base_index = nodes[1].base.index;
        tally = (struct tally){ 0 };
        memset(clients, 0, sizeof(clients));
}

FIXTURE(setup, replica_teardown)

static const struct load busy_loads[] = {
        { .clients = 16, .ttl_ms = LEASE_MS },
        { .clients = 256, .ttl_ms = LEASE_MS },
        { .clients = 900 },
        { .clients = 1000, .ttl_ms = LEASE_MS },
        { .clients = 1000, .ttl_ms = LEASE_MS, .name_bytes = LIMIT_LOCK_NAME_BYTES },
        { .clients = 4000, .ttl_ms = LEASE_MS },
};

/* A client has at most 6 rows in a snapshot: its id and result, and an old and a new lock and session. */
TEST_LOOP(rows_of_a_busy_client_are_written_once_for_many_requests, 0, sizeof(busy_loads) / sizeof(busy_loads[0]))
{
        const struct load *load = &busy_loads[_i];

        introduce_clients(load);
        acquire_and_release(load, MIN(100 * load->clients, 24000u));
        pass_time(1000);
        ck_assert_uint_le(tally.rows, 6 * load->clients + OWN_ROWS);
        ck_assert_uint_eq(base_index, replica_applied(replica));
}

TEST(restart_replays_a_bounded_number_of_entries)
{
        const struct load load = { .clients = 1000 };

        introduce_clients(&load);
        acquire_and_release(&load, MOST_ENTRIES);
        ck_assert_uint_gt(tally.snapshots, 0);
        ck_assert_uint_le(tally.most_entries, MOST_ENTRIES);
}

TEST(restart_replays_a_bounded_number_of_bytes)
{
        const struct load load = { .clients = 1000, .ttl_ms = LEASE_MS, .name_bytes = LIMIT_LOCK_NAME_BYTES };

        introduce_clients(&load);
        /* Beside the name, an entry has at least a handle and a sequence number. */
        acquire_and_release(&load, MOST_BYTES / (LIMIT_LOCK_NAME_BYTES + 24));
        ck_assert_uint_gt(tally.snapshots, 0);
}

TEST(transaction_is_bounded_with_any_number_of_busy_clients)
{
        const struct load load = { .clients = CLIENTS_MAX, .ttl_ms = LEASE_MS };

        introduce_clients(&load);
        pass_time(1000);
        ck_assert_uint_gt(tally.rows, MOST_ROWS);
        ck_assert_uint_le(tally.most_rows, MOST_ROWS);
}

TEST(transaction_has_a_bounded_number_of_locks)
{
        struct load load = { .clients = 3000 };

        for (; load.first_lock < 2 * MOST_LOCKS; load.first_lock += load.clients)
                let_all_ask(&load, LOCK_CHANGE_PREEMPT);
        pass_time(1000);
        /* Each client also has its id and its result. */
        ck_assert_uint_le(tally.most_rows, MOST_LOCKS + 2 * load.clients);
}

TEST(few_clients_that_fill_the_table_cause_small_transactions)
{
        /* Names of changing length make the table replace each result, which must not count as another client. */
        for (unsigned i = 0; i < 1000; i++)
                let_all_ask(&(struct load){ .clients = 8, .name_bytes = 8 + (int)(i % 2), .first_lock = 8 * i },
                            LOCK_CHANGE_PREEMPT);
        pass_time(1000);
        ck_assert_uint_ge(tally.rows, 8000);
        ck_assert_uint_le(tally.most_rows, SMALL_ROWS + 8 * 40);
}

TEST(clients_that_ask_once_and_their_expiry_cause_small_transactions)
{
        let_all_ask(&(struct load){ .clients = 4000, .ttl_ms = LIMIT_TTL_MIN_MS }, LOCK_CHANGE_PREEMPT);
        pass_time(10000);
        ck_assert_uint_eq(lock_table_session_count(replica_table(replica)), 0);
        ck_assert_uint_le(tally.most_rows, SMALL_ROWS);
}

/* Returns the index of a node's next snapshot, if each entry of 256 busy clients leaves a new record. */
static uint64_t find_next_snapshot(uint64_t node, uint64_t last_index)
{
        struct backlog backlog = { .node = node, .base_index = last_index, .busy_clients = 256 };

        while (!backlog_is_full(&backlog))
                backlog.records = ++backlog.entries;
        ck_assert_uint_ge(backlog.records, 1024 + 256 * 20);
        ck_assert_uint_le(backlog.records, 1024 + 256 * 40);
        return last_index + backlog.entries;
}

TEST_LOOP(two_nodes_seldom_write_at_the_same_entry, 2, 6)
{
        uint64_t index = 0, others_index = 0;
        unsigned together = 0;

        for (unsigned i = 0; i < 200; i++) {
                index = find_next_snapshot(1, index);
                while (others_index < index)
                        others_index = find_next_snapshot((uint64_t)_i, others_index);
                together += others_index == index;
        }
        ck_assert_uint_lt(together, 20);
}

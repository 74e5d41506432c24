/* The lock room: how much of the cluster one user may have, and what is said at a limit. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lock/record.h"
#include "lock/usage.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

static struct lock_request open_of(const char *client)
{
        struct lock_request request = request_of(LOCK_CHANGE_OPEN, client, NULL);

        request.ttl_ms = LIMIT_TTL_MS;
        return request;
}

FIXTURE(lock_setup, lock_teardown)

TEST(one_user_has_a_quarter_of_the_sessions_and_others_and_root_go_on)
{
        for (size_t i = 0; i < LIMIT_LOCK_SESSIONS / 4; i++)
                (void)open_session("greedy", LIMIT_TTL_MS);
        ck_assert_int_eq(decide(open_of("greedy")).outcome, LOCK_FULL);
        (void)make(as("uid:2", open_of("modest")));
        (void)make(as("uid:0", open_of("root's")));
}

/* What there is of it is only counted, since a million of each takes a gigabyte. */
static size_t *count_of(enum lock_limit limit)
{
        switch (limit) {
        case LOCK_LIMIT_LOCKS:
                return &table->lock_count;
        case LOCK_LIMIT_SESSIONS:
                return &table->session_count;
        case LOCK_LIMIT_WAITERS:
                return &table->waiter_count;
        case LOCK_LIMIT_PERIODS:
                return &table->period_count;
        case LOCK_LIMIT_RESULTS:
                return &table->result_count;
        }
        abort();
}

/* Adds to one limit, and to no other but that of results. */
static struct lock_request one_more(enum lock_limit limit)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "late", "free");

        switch (limit) {
        case LOCK_LIMIT_LOCKS:
                return request;
        case LOCK_LIMIT_SESSIONS:
                return open_of("late");
        case LOCK_LIMIT_WAITERS:
                return wait_of("late", "held", 5000);
        case LOCK_LIMIT_PERIODS:
                request.period_ms = LIMIT_PERIOD_MS;
                return request;
        case LOCK_LIMIT_RESULTS:
                return request_of(LOCK_CHANGE_CLIENT, "late", NULL);
        }
        abort();
}

static void expect_full(struct lock_request request, uint64_t token)
{
        const struct lock_decision decision = decide(request);

        ck_assert_int_eq(decision.outcome, LOCK_FULL);
        ck_assert_uint_eq(decision.token, token);
}

TEST_LOOP(a_full_table_names_the_limit_to_everybody, LOCK_LIMIT_LOCKS, LOCK_LIMIT_END)
{
        const enum lock_limit limit = (enum lock_limit)_i;
        struct lock_request request;
        size_t *count = count_of(limit), before;

        (void)hold("early", "held");
        before = *count;
        *count = lock_limit_most(limit, false) - 1;
        request = one_more(limit);
        ck_assert_int_eq(decide(request).outcome, LOCK_ACCEPTED);
        *count += 1;
        expect_full(request, limit);
        expect_full(as("uid:0", request), limit);
        *count = before;
}

TEST_LOOP(one_user_is_told_its_own_limit_and_root_has_none, LOCK_LIMIT_LOCKS, LOCK_LIMIT_END)
{
        const enum lock_limit limit = (enum lock_limit)_i;
        struct lock_request request;
        struct lock_account *account;
        size_t before;

        (void)hold("early", "held");
        request = one_more(limit);
        account = lock_account_of(&table->accounts, &request.principal);
        before = account->counts[limit];
        account->counts[limit] = lock_limit_most(limit, true) - 1;
        ck_assert_int_eq(decide(request).outcome, LOCK_ACCEPTED);
        account->counts[limit]++;
        expect_full(request, limit | LOCK_LIMIT_OF_USER);
        ck_assert_int_eq(decide(as("uid:2", request)).outcome, LOCK_ACCEPTED);
        ck_assert_int_eq(decide(as("uid:0", request)).outcome, LOCK_ACCEPTED);
        account->counts[limit] = before;
}

/* Nobody knows which users it really has. */
TEST(the_users_of_a_guest_count_as_one)
{
        struct lock_request request;
        uint64_t last = 0;

        for (unsigned i = 0; i < 4; i++) {
                char user[32];

                (void)snprintf(user, sizeof(user), "uid:%u@shop.g0000009", i);
                request = as(user, request_of(LOCK_CHANGE_PREEMPT, user, user));
                last = make(request);
                lock_account_add(lock_account_of(&table->accounts, &request.principal), LOCK_LIMIT_LOCKS,
                                 LIMIT_LOCKS / 16 - 1);
        }
        request = as("uid:9@shop.g0000009", request_of(LOCK_CHANGE_PREEMPT, "late", "free"));
        expect_full(request, LOCK_LIMIT_LOCKS | LOCK_LIMIT_OF_USER);
        ck_assert_int_eq(decide(as("uid:9@shop.g0000008", request)).outcome, LOCK_ACCEPTED);
        (void)make(as("uid:3@shop.g0000009", release_of("uid:3@shop.g0000009", "uid:3@shop.g0000009", last)));
        request = as("uid:9@shop.g0000009", request_of(LOCK_CHANGE_PREEMPT, "late", "free"));
        ck_assert_int_eq(decide(request).outcome, LOCK_ACCEPTED);
}

TEST(what_is_appended_counts_before_it_is_applied)
{
        struct lock_request request = open_of("first");
        struct lock_account *account = lock_account_of(&table->accounts, &request.principal);

        lock_account_add(account, LOCK_LIMIT_SESSIONS, LIMIT_LOCK_SESSIONS / 4 - 1);
        (void)append(request);
        request = open_of("second");
        expect_full(request, LOCK_LIMIT_SESSIONS | LOCK_LIMIT_OF_USER);
        lock_flight_clear(flight);
        ck_assert_int_eq(decide(request).outcome, LOCK_ACCEPTED);
        lock_account_take(&table->accounts, account, LOCK_LIMIT_SESSIONS, LIMIT_LOCK_SESSIONS / 4 - 1);
}

TEST(who_is_refused_at_a_limit_can_cancel_and_release)
{
        const size_t most = LIMIT_REQUESTS / 4 + LIMIT_REQUESTS / 4 / LIMIT_CANCELS;
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "held");
        uint64_t token = make(request);
        struct lock_account *account = lock_account_of(&table->accounts, &request.principal);

        lock_account_add(account, LOCK_LIMIT_RESULTS, most - 2);
        request = request_of(LOCK_CHANGE_PREEMPT, "a", "free");
        expect_full(request, LOCK_LIMIT_RESULTS | LOCK_LIMIT_OF_USER);
        request.kind = LOCK_CHANGE_CANCEL;
        (void)make(request);
        expect_full(request_of(LOCK_CHANGE_CANCEL, "a", "free"), LOCK_LIMIT_RESULTS | LOCK_LIMIT_OF_USER);
        (void)give_back("a", "held", token);
        lock_account_take(&table->accounts, account, LOCK_LIMIT_RESULTS, most - 2);
}

/* One thing of each kind that is forgotten by an entry after its time. Returns when that is. */
static uint64_t have_for_a_time(enum lock_limit limit)
{
        struct lock_request request =
                limit == LOCK_LIMIT_LOCKS ? lease_of("a", "lost", 5000) : request_of(LOCK_CHANGE_PREEMPT, "a", "once");

        if (limit == LOCK_LIMIT_LOCKS)
                request.delay_ms = 5000;
        else
                request.period_ms = 5000;
        if (limit == LOCK_LIMIT_LOCKS)
                expire(make(request), "a");
        else
                (void)make(request);
        return (index_next - 1) * 10 + (limit == LOCK_LIMIT_RESULTS ? LIMIT_REQUEST_KEPT_MS : 5000);
}

/* Nobody else does anything, so that no other entry would forget it. */
TEST_LOOP(what_is_over_keeps_no_table_full, 0, 3)
{
        static const enum lock_limit limits[] = { LOCK_LIMIT_LOCKS, LOCK_LIMIT_PERIODS, LOCK_LIMIT_RESULTS };
        const enum lock_limit limit = limits[_i];
        const uint64_t over = have_for_a_time(limit);
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "next");
        struct lock_account *account = lock_account_of(&table->accounts, &request.principal);
        size_t most = lock_limit_most(limit, true) - account->counts[limit];

        request.period_ms = limit == LOCK_LIMIT_PERIODS ? 5000 : 0;
        lock_account_add(account, limit, most);
        request.cluster_ms = over - 1;
        expect_full(request, limit | LOCK_LIMIT_OF_USER);
        request.cluster_ms = over + 2000;
        index_next = request.cluster_ms / 10;
        (void)append(request);
        request = request_of(LOCK_CHANGE_PREEMPT, "a", "other");
        request.period_ms = limit == LOCK_LIMIT_PERIODS ? 5000 : 0;
        request.cluster_ms = over + 2000;
        expect_full(request, limit | LOCK_LIMIT_OF_USER);
        lock_account_take(&table->accounts, account, limit, most);
}

/* Nodes of feature level 1 forget the id that was not used for longest, whoever used it. */
TEST_LOOP(one_user_cannot_make_the_cluster_forget_whose_the_ids_of_others_are, 0, 2)
{
        struct lock_request request = as("uid:2", request_of(LOCK_CHANGE_CLIENT, "modest", NULL));
        struct client_id modest = request.client;
        struct lock_client_view view;
        char id[32];

        lock_table_set_level(table, _i ? LEVEL_USERS : LEVEL_FIRST);
        (void)make(request);
        for (size_t i = 0; i < LIMIT_CLIENTS_IDLE; i++) {
                (void)snprintf(id, sizeof(id), "greedy-%zu", i);
                (void)make(request_of(LOCK_CHANGE_CLIENT, id, NULL));
        }
        ck_assert_int_eq(lock_table_find_client(table, &modest, &view), _i);
        ck_assert_uint_eq(table->idle_count, _i ? LIMIT_CLIENTS_IDLE / 4 + 1 : LIMIT_CLIENTS_IDLE);
        restart();
}

TEST(id_that_is_forgotten_while_its_user_uses_it_stays_with_that_user)
{
        struct lock_request request = as("uid:2", request_of(LOCK_CHANGE_CLIENT, "modest", NULL));
        char id[32];

        (void)make(request);
        for (size_t i = 1; i < LIMIT_CLIENTS_IDLE; i++) {
                (void)snprintf(id, sizeof(id), "greedy-%zu", i);
                (void)make(request_of(LOCK_CHANGE_CLIENT, id, NULL));
        }
        (void)append(request_of(LOCK_CHANGE_CLIENT, "greedy", NULL));
        (void)append(as("uid:2", request_of(LOCK_CHANGE_PREEMPT, "modest", "a")));
        apply_next();
        ck_assert_int_eq(decide(as("uid:3", request_of(LOCK_CHANGE_PREEMPT, "modest", "b"))).outcome, LOCK_LATER);
}

static void expect_counts(const struct lock_table *counted, const char *principal, const size_t counts[5])
{
        const struct principal user = principal_of(principal);
        const struct lock_account *account = lock_account_find(&counted->accounts, &user);

        for (enum lock_limit limit = LOCK_LIMIT_LOCKS; limit <= LOCK_LIMIT_RESULTS; limit++) {
                size_t count = account ? account->counts[limit] : 0;

                ck_assert_msg(count == counts[limit - 1], "limit %d of %s: %zu, not %zu", limit, principal, count,
                              counts[limit - 1]);
        }
}

TEST(each_record_counts_for_its_user_as_long_as_it_is_there_and_after_a_load)
{
        struct lock_request request;
        struct lock_table *loaded = lock_table_new();
        uint64_t lease, waiter;

        (void)hold("a", "plain");
        request = lease_of("a", "lease", 5000);
        request.delay_ms = 5000;
        lease = make(request);
        request = as("uid:2", wait_of("b", "plain", 5000));
        request.period_ms = LIMIT_PERIOD_MIN_MS;
        waiter = make(request);
        expect_counts(table, "uid:1", (const size_t[]){ 2, 1, 0, 0, 2 });
        expect_counts(table, "uid:2", (const size_t[]){ 1, 1, 1, 1, 1 });
        (void)give_back("a", "plain", 1); /* the waiter has it now */
        expire(lease, "a");               /* its lock waits for the end of its delay */
        expect_counts(table, "uid:1", (const size_t[]){ 1, 0, 0, 0, 3 });
        expect_counts(table, "uid:2", (const size_t[]){ 1, 1, 0, 1, 1 });
        load_all(table, loaded);
        expect_counts(loaded, "uid:1", (const size_t[]){ 1, 0, 0, 0, 3 });
        expect_counts(loaded, "uid:2", (const size_t[]){ 1, 1, 0, 1, 1 });
        lock_table_free(loaded);
        expire(waiter, "b");
        index_next += LIMIT_REQUEST_KEPT_MS / 10 + 1;
        (void)make(as("uid:3", request_of(LOCK_CHANGE_CLIENT, "c", NULL))); /* and all that was is forgotten */
        expect_counts(table, "uid:1", (const size_t[]){ 0, 0, 0, 0, 0 });
        expect_counts(table, "uid:2", (const size_t[]){ 0, 0, 0, 0, 0 });
}

/* As on a disk where its client is forgotten. */
static void load_without_clients(struct lock_table *to)
{
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        while (lock_table_take_image(table, &image))
                if (!image.deleted && image.kind != LOCK_IMAGE_CLIENT)
                        ck_assert(load_image(to, &image, image.body.size));
        bytes_done(&image.body);
        ck_assert(lock_table_load_finish(to));
}

TEST_LOOP(a_period_names_its_user_on_disk_when_all_nodes_can_read_that, 0, 2)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "once");
        struct lock_table *loaded = lock_table_new();

        lock_table_set_level(table, _i ? LEVEL_USERS : LEVEL_FIRST);
        request.period_ms = LIMIT_PERIOD_MS;
        (void)give_back("a", "once", make(request));
        load_without_clients(loaded);
        expect_counts(loaded, "uid:1", (const size_t[]){ 0, 0, 0, (size_t)_i, 0 });
        ck_assert_uint_eq(lock_table_count(loaded, LOCK_LIMIT_PERIODS), 1);
        lock_table_free(loaded);
}

static struct lock_change evict_of(uint64_t session, uint64_t token, const char *lock)
{
        struct lock_change change = { .kind = LOCK_CHANGE_EVICT, .session = session, .token = token };

        ck_assert(client_id_set(&change.client, "a", 1) && principal_set(&change.principal, "uid:0", 5) &&
                  principal_set(&change.evicted, "uid:1", 5));
        if (lock)
                ck_assert(lock_name_set(&change.name, lock, strlen(lock)));
        return change;
}

TEST(an_eviction_ends_what_it_names_and_does_not_miss_what_has_gone)
{
        uint64_t plain = hold("a", "plain"), lease, waiter;
        struct lock_change change;

        lease = make(lease_of("a", "lease", 5000));
        waiter = wait_for("b", "lease");
        for (unsigned twice = 0; twice < 2; twice++) {
                change = evict_of(0, plain, "plain");
                apply(index_next++, &change);
                change = evict_of(lease, 0, NULL);
                apply(index_next++, &change);
        }
        ck_assert(!is_owned("plain"));
        ck_assert_uint_eq(queue_length("lease"), 0);
        ck_assert(is_owned("lease")); /* by who waited */
        change = evict_of(0, waiter, NULL);
        apply(index_next++, &change);
        ck_assert(!is_owned("lease"));
}

TEST(a_reset_period_forgets_the_grant_that_it_names)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "once"),
                            next = request_of(LOCK_CHANGE_PREEMPT, "b", "once");
        struct lock_change change;
        uint64_t token;

        request.period_ms = next.period_ms = LIMIT_PERIOD_MS;
        token = make(request);
        change = evict_of(0, token - 1, "once");
        change.kind = LOCK_CHANGE_RESET_PERIOD;
        apply(index_next++, &change);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 1);
        change.token = token;
        apply(index_next++, &change);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 0);
        ck_assert(is_owned("once"));
        (void)give_back("a", "once", token);
        ck_assert_int_eq(decide(next).outcome, LOCK_ACCEPTED);
}

static size_t bytes_of(const struct lock_table *counted)
{
        const struct principal user = principal_of("uid:1");
        const struct lock_account *account = lock_account_find(&counted->accounts, &user);

        return account ? account->counts[LOCK_LIMIT_BYTES] : 0;
}

TEST(names_and_notes_count_for_their_user_and_after_a_load)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "plain");
        struct lock_table *loaded = lock_table_new();
        struct bytes holder = { 0 };
        uint64_t token, waiter, session;
        size_t each;

        holder_put(&holder, &(struct holder){ .note = "a note" });
        request.holder = (struct holder_view){ .data = holder.data, .size = (uint16_t)holder.size };
        each = strlen("plain") + holder.size;
        ck_assert_uint_eq(lock_change_adds_bytes((struct lock_change[]){ decide(request).change }), each);
        token = make(request);
        request = wait_of("b", "plain", 5000);
        request.holder = (struct holder_view){ .data = holder.data, .size = (uint16_t)holder.size };
        waiter = make(request);
        request = open_of("c");
        request.holder = (struct holder_view){ .data = holder.data, .size = (uint16_t)holder.size };
        session = make(request);
        ck_assert_uint_eq(bytes_of(table), 2 * each + holder.size);
        load_all(table, loaded);
        ck_assert_uint_eq(bytes_of(loaded), 2 * each + holder.size);
        lock_table_free(loaded);
        (void)give_back("a", "plain", token); /* the waiter has it now */
        ck_assert_uint_eq(bytes_of(table), each + holder.size);
        expire(waiter, "b");
        expire(session, "c");
        ck_assert_uint_eq(bytes_of(table), 0);
        bytes_done(&holder);
}

TEST(a_user_has_a_share_in_bytes_with_what_is_in_flight_and_can_release)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "a", "1234");
        uint64_t token = make(request);
        struct lock_account *account = lock_account_of(&table->accounts, &request.principal);

        lock_account_add(account, LOCK_LIMIT_BYTES, LIMIT_USER_BYTES - 12);
        (void)append(request_of(LOCK_CHANGE_PREEMPT, "a", "abcd"));
        ck_assert_int_eq(decide(request_of(LOCK_CHANGE_PREEMPT, "a", "fits")).outcome, LOCK_ACCEPTED);
        expect_full(request_of(LOCK_CHANGE_PREEMPT, "a", "large"), LOCK_LIMIT_BYTES | LOCK_LIMIT_OF_USER);
        ck_assert_int_eq(decide(as("uid:2", request_of(LOCK_CHANGE_PREEMPT, "b", "large"))).outcome, LOCK_ACCEPTED);
        lock_account_add(account, LOCK_LIMIT_BYTES, 100);
        ck_assert_int_eq(decide(release_of("a", "1234", token)).outcome, LOCK_ACCEPTED);
        lock_account_take(&table->accounts, account, LOCK_LIMIT_BYTES, LIMIT_USER_BYTES - 12 + 100);
}

TEST(usage_names_the_nearest_user_but_never_root_and_counts_no_expired_results)
{
        struct lock_usage usage;

        (void)make(as("uid:0", open_of("root's")));
        ck_assert(lock_usage_find_highest(table, LOCK_LIMIT_SESSIONS, 0, &usage));
        ck_assert(!usage.account && usage.used == 1 && usage.most == LIMIT_LOCK_SESSIONS);
        (void)make(as("uid:2", open_of("modest")));
        ck_assert(lock_usage_find_highest(table, LOCK_LIMIT_SESSIONS, 0, &usage));
        ck_assert_str_eq(usage.account, "uid:2");
        ck_assert(usage.used == 1 && usage.most == lock_limit_most(LOCK_LIMIT_SESSIONS, true));
        ck_assert(!lock_usage_find_highest(table, LOCK_LIMIT_RESULTS, UINT32_MAX, &usage));
}

/* ADD-ONS.md N7 */
TEST(a_user_at_its_limit_does_not_hide_that_the_cluster_is_near_its_own)
{
        struct lock_usage usage;

        (void)make(as("uid:2", open_of("busy")));

        struct lock_account *account = (struct lock_account *)lock_account_next(&table->accounts, NULL);

        lock_account_add(account, LOCK_LIMIT_JOBS, LIMIT_JOBS / LIMIT_USERS);
        table->job_count = LIMIT_JOBS - 1;
        ck_assert(lock_usage_find_highest(table, LOCK_LIMIT_JOBS, 0, &usage) && !usage.account);
        table->job_count = 0;
        ck_assert(lock_usage_find_highest(table, LOCK_LIMIT_JOBS, 0, &usage) && usage.account);
        lock_account_take(&table->accounts, account, LOCK_LIMIT_JOBS, LIMIT_JOBS / LIMIT_USERS);
}

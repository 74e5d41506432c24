/* lock/apply: to whom a client id belongs (F9, F13), and what the tables agree on before they compare their sums
 * (U3). */
#include <check.h>
#include <stdio.h>

#include "base/level.h"
#include "lock/record.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define IDLE_PER_USER (LIMIT_CLIENTS_IDLE / LIMIT_USERS)

static struct lock_request preempt_as(const char *user, const char *lock)
{
        return as(user, request_of(LOCK_CHANGE_PREEMPT, "id", lock));
}

static const char *user_of_id(void)
{
        const struct client_id id = client_of("id");
        struct lock_client_view view;

        ck_assert(lock_table_find_client(table, &id, &view));
        return view.principal;
}

static size_t idle_ids_of(const char *user)
{
        const struct principal principal = principal_of(user);
        const struct lock_account *account = lock_account_find(&table->accounts, &principal);

        return account ? account->idle_count : 0;
}

FIXTURE(lock_setup, lock_teardown)

TEST(id_from_tcp_passes_to_the_first_local_user_and_stays_there)
{
        (void)make(preempt_as("tcp", "a"));
        ck_assert_int_eq(decide(preempt_as("uid:5@guest.g0000001", "b")).outcome, LOCK_FOREIGN_CLIENT);
        (void)make(preempt_as("uid:5", "b"));
        ck_assert_str_eq(user_of_id(), "uid:5");
        ck_assert_int_eq(decide(preempt_as("uid:6", "c")).outcome, LOCK_FOREIGN_CLIENT);
        (void)make(preempt_as("tcp", "c"));
        (void)make(preempt_as("uid:0", "d"));
        restart();
        ck_assert_str_eq(user_of_id(), "uid:5");
}

TEST(idle_id_from_tcp_counts_for_its_new_user)
{
        (void)make(as("tcp", request_of(LOCK_CHANGE_CLIENT, "id", NULL)));
        ck_assert_uint_eq(idle_ids_of("tcp"), 1);
        (void)make(as("uid:5", request_of(LOCK_CHANGE_CANCEL, "id", "a")));
        ck_assert_uint_eq(idle_ids_of("tcp"), 0);
        ck_assert_uint_eq(idle_ids_of("uid:5"), 1);
}

/* --- clusters from before 1.2.0, whose nodes may have applied the first entries at different levels (M8) --- */

static uint64_t sum_after_a_period_at(unsigned level)
{
        struct lock_request request;
        uint64_t sum;

        lock_teardown();
        lock_setup();
        lock_table_set_level(table, level);
        request = preempt_as("uid:5", "once");
        request.period_ms = LIMIT_PERIOD_MS;
        (void)make(request);
        lock_table_set_level(table, LEVEL_SUM - 1);
        sum = lock_table_sum(table);
        lock_table_set_level(table, LEVEL_SUM);
        ck_assert((lock_table_sum(table) != sum) == (level < LEVEL_USERS));
        return lock_table_sum(table);
}

TEST(periods_name_their_users_when_the_sums_begin)
{
        ck_assert_uint_eq(sum_after_a_period_at(LEVEL_FIRST), sum_after_a_period_at(LEVEL_USERS));
}

TEST(surplus_idle_ids_are_forgotten_when_the_sums_begin)
{
        char id[32];

        lock_table_set_level(table, LEVEL_FIRST);
        for (size_t i = 0; i < IDLE_PER_USER + 3; i++) {
                (void)snprintf(id, sizeof(id), "id-%zu", i);
                (void)make(as("uid:5", request_of(LOCK_CHANGE_CLIENT, id, NULL)));
        }
        lock_table_set_level(table, LEVEL_SUM - 1);
        ck_assert_uint_eq(idle_ids_of("uid:5"), IDLE_PER_USER + 3);
        lock_table_set_level(table, LEVEL_SUM);
        ck_assert_uint_eq(idle_ids_of("uid:5"), IDLE_PER_USER);
}

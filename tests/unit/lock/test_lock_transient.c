/* F12, F14: the table forgets the id of an HTTP holder as soon as it holds nothing. */
#include "base/cleanup.h"
#include "base/level.h"
#include "lock/record.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define HOLDER "web-1a2b3c4d-1000-deploy"
#define RANDOMIZED "web-1a2b3c4d-1000~Xy3kdeploy"
#define FORTY "0123456789012345678901234567890123456789"
#define WEB "uid:5"
#define OTHER "uid:6"
#define TTL_MS 10000

static bool is_known(const char *client)
{
        const struct client_id id = client_of(client);

        return lock_table_get_client(table, &id);
}

static struct lock_request cancel_of(struct lock_request request)
{
        struct lock_request cancel = as(WEB, request_of(LOCK_CHANGE_CANCEL, request.client.text, request.name.text));

        cancel.handle = request.handle;
        cancel.seq = request.seq;
        return cancel;
}

static void set_up(void)
{
        lock_setup();
        lock_table_set_level(table, LEVEL_TRANSIENT);
}

FIXTURE(set_up, lock_teardown)

/* This list is a part of feature level 10. Nodes that disagree about it get different tables. */
TEST(only_the_ids_of_holders_are_forgotten)
{
        static const struct {
                const char *id;
                bool is_kept;
        } ids[] = {
                { HOLDER, false },
                { RANDOMIZED, false },
                { "web-1a2b3c4d-1000~Xy3k", false },
                { "web-1a2b3c4d-999999-" FORTY, false },
                { "web-1a2b3c4d-4294967294-16ef3a8f-2b33-4fd6-908b-818a13cd81ba", false },
                { "web-1a2b3c4d-1000000-" FORTY, true },
                { "web-1a2b3c4d-1000", true },
                { "web-1a2b3c4d", true },
                { "web-server-1-deploy", true },
                { "16ef3a8f-2b33-4fd6-908b-818a13cd81ba", true },
        };

        for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
                (void)give_back(ids[i].id, "db", hold(ids[i].id, "db"));
                ck_assert_msg(is_known(ids[i].id) == ids[i].is_kept, "%s", ids[i].id);
        }
}

TEST(id_stays_while_an_older_member_would_keep_it)
{
        lock_table_set_level(table, LEVEL_TRANSIENT - 1);
        (void)give_back(HOLDER, "db", hold(HOLDER, "db"));
        ck_assert(is_known(HOLDER));
}

TEST(each_end_forgets_the_id)
{
        expire(make(lease_of(HOLDER, "db", TTL_MS)), HOLDER);
        ck_assert(!is_known(HOLDER));
        (void)make(of_session(LOCK_CHANGE_CLOSE, HOLDER, make(lease_of(HOLDER, "db", TTL_MS))));
        ck_assert(!is_known(HOLDER));
        (void)make(of_hold(LOCK_CHANGE_BREAK, "operator", "db", hold(HOLDER, "db")));
        ck_assert(!is_known(HOLDER));
        (void)hold("first", "db");
        (void)give_back(HOLDER, "db", wait_for(HOLDER, "db"));
        ck_assert(!is_known(HOLDER));
        (void)make(cancel_of(lease_of(HOLDER, "db", TTL_MS)));
        ck_assert(!is_known(HOLDER));
}

TEST(id_belongs_to_its_user_while_it_waits)
{
        const struct lock_request wait = as(WEB, wait_of(HOLDER, "db", TTL_MS));
        const uint64_t token = make(as(WEB, lease_of(HOLDER, "files", TTL_MS)));

        (void)hold("first", "db");
        (void)make(wait);
        (void)make(as(WEB, release_of(HOLDER, "files", token)));
        (void)make(as(OTHER, request_of(LOCK_CHANGE_CANCEL, HOLDER, "db")));
        ck_assert_int_eq(decide(as(OTHER, lease_of(HOLDER, "other", TTL_MS))).outcome, LOCK_FOREIGN_CLIENT);
        ck_assert_int_eq(decide(as(OTHER, cancel_of(wait))).outcome, LOCK_FOREIGN_CLIENT);
        ck_assert_uint_eq(queue_length("db"), 1);
}

TEST(open_requests_are_settled_after_another_user_took_the_id)
{
        const struct lock_request release =
                as(WEB, release_of(HOLDER, "db", make(as(WEB, lease_of(HOLDER, "db", TTL_MS)))));
        const struct lock_request late = as(WEB, lease_of(HOLDER, "db", TTL_MS));

        (void)make(release);
        const uint64_t token = make(as(OTHER, lease_of(HOLDER, "other", TTL_MS)));
        restart();
        lock_table_set_level(table, LEVEL_TRANSIENT);
        ck_assert_int_eq(decide(release).outcome, LOCK_REPEATED);
        ck_assert_int_eq(decide(late).outcome, LOCK_FOREIGN_CLIENT);
        ck_assert_int_eq(decide(as(WEB, release_of(HOLDER, "other", token))).outcome, LOCK_FOREIGN_CLIENT);

        (void)make(cancel_of(late));
        (void)make(as(OTHER, release_of(HOLDER, "other", token)));
        ck_assert_int_eq(decide(late).outcome, LOCK_UNKNOWN);
}

TEST(next_user_of_an_id_does_not_pay_for_the_former_one)
{
        const struct principal web = principal_of(WEB);

        for (unsigned i = 0; i < 5; i++)
                (void)make(as(OTHER, request_of(LOCK_CHANGE_CANCEL, HOLDER, "db")));
        (void)make(as(WEB, lease_of(HOLDER, "db", TTL_MS)));
        restart();
        ck_assert_uint_le(lock_account_find(&table->accounts, &web)->counts[LOCK_LIMIT_RESULTS], 1);
}

TEST(own_slot_is_found_beside_that_of_a_user_who_took_the_id)
{
        const struct lock_name name = name_of("pool");
        const struct principal web = principal_of(WEB);
        struct lock_view view;

        (void)make(as(OTHER, with_slots(3, lease_of(HOLDER, "pool", TTL_MS))));
        (void)make(as(WEB, with_slots(3, lease_of(HOLDER "2", "pool", TTL_MS))));
        ck_assert(!lock_table_find_of_holder(table, &name, HOLDER, &web, &view));
        const uint64_t token = make(as(WEB, with_slots(3, lease_of(RANDOMIZED, "pool", TTL_MS))));
        ck_assert(lock_table_find_of_holder(table, &name, HOLDER, &web, &view));
        ck_assert_uint_eq(view.token, token);

        /* A principal without a host stands for that user on each host. */
        const struct principal with_host = principal_of(WEB "@web1.00000001");
        ck_assert(lock_table_find_of_holder(table, &name, HOLDER, &with_host, &view));
}

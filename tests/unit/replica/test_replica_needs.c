/* replica/needs: who may change the list of what a service uses, and when (ADD-ONS.md J5). */
#include <check.h>
#include <string.h>

#include "base/level.h"
#include "lock/needs.h"
#include "unit/replica_kit.h"
#include "unit/suite.h"

static const struct lock_name shop = { .size = 4, .text = "shop" };

/* The request's text is gone when it returns, like a client's frame. */
static enum admin_outcome list_mount(uint64_t id, uint64_t token)
{
        static uint64_t tag = 100;
        char text[] = "work\tweb1\t0\tsrv.mount";
        const struct admin_request request = { .kind = ADMIN_NEEDS,
                                               .lock = shop,
                                               .token = token,
                                               .by = { .size = 5, .text = "uid:0" },
                                               .needs = (const uint8_t *)text,
                                               .needs_size = strlen(text) };

        replica_admin(nodes[id].replica, &(struct replica_origin){ .tag = ++tag }, &request, now + 5000);
        memset(text, 0, sizeof(text));
        run(500);
        ck_assert_ptr_nonnull(answer_of(id, tag));
        return answer_of(id, tag)->admin;
}

static unsigned count_nodes_with_list(void)
{
        struct lock_needs_view view;
        unsigned count = 0;

        for (uint64_t id = 1; id <= NODES; id++)
                if (lock_table_find_needs(replica_table(nodes[id].replica), &shop, "", &view))
                        count += strcmp(view.names, "srv.mount") == 0;
        return count;
}

FIXTURE(replica_setup, replica_teardown)

TEST(the_holder_lists_a_unit_through_a_follower_and_a_former_holder_does_not)
{
        ask(2, 1, LOCK_CHANGE_PREEMPT, 1, 1, "holder", "shop");

        const uint64_t token = granted(2, 1);

        ck_assert_int_eq(list_mount(2, token - 1), ADMIN_NOT_HOLDER);
        ck_assert_uint_eq(count_nodes_with_list(), 0);
        ck_assert_int_eq(list_mount(2, token), ADMIN_DONE);
        ck_assert_uint_eq(count_nodes_with_list(), NODES);
}

TEST(nothing_is_listed_while_a_member_could_not_read_it)
{
        replica_teardown();
        for (uint64_t id = 1; id <= NODES; id++)
                own_level[id] = id == 3 ? LEVEL_FLOOR : LEVEL_NEEDS;
        start(3);
        ck_assert_int_eq(list_mount(1, 0), ADMIN_OLD_MEMBER);
        ck_assert_uint_eq(count_nodes_with_list(), 0);
}

TEST(a_guest_lists_nothing)
{
        replica_teardown();
        start_with_guest(3);
        ck_assert_int_eq(list_mount(3, 0), ADMIN_GUEST);
        ck_assert_uint_eq(count_nodes_with_list(), 0);
}

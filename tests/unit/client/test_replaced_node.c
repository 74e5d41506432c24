/* A handle whose node of "dlockd --dev" is replaced by an empty one (SAFETY.md A7, A9). */
#include "format/dev_cluster.h"
#include "libdlock/internal.h"
#include "unit/hold_kit.h"

FIXTURE(begin, end)

enum kind { DEVELOPMENT, REAL };

static void make_cluster(enum kind kind)
{
        cluster = id128_random();
        if (kind == DEVELOPMENT)
                dev_cluster_mark(&cluster);
}

/* The handle connects after a pause, in which the test's clock must go on. Returns the cluster that it expects. */
static struct id128 reconnect(void)
{
        node_hang_up(0);
        ck_assert_int_eq(dlock_process(dlock), 0);
        pass_ms(300);
        return node_wait_hello(0).cluster;
}

/* A node of a new cluster refuses the handle. Returns true if the handle's next hello names that cluster. */
static bool follows_to(enum kind kind)
{
        make_cluster(kind);
        (void)reconnect();
        node_refuse(0, WIRE_REFUSAL_CLUSTER);
        return id128_equal(reconnect(), cluster);
}

TEST_LOOP(handle_follows_only_from_development_to_development, 0, 8)
{
        const enum kind from = _i & 1 ? REAL : DEVELOPMENT, to = _i & 2 ? REAL : DEVELOPMENT;
        const bool lacks_home = _i & 4;

        make_cluster(from);
        greeted_handle();
        /* Such a user knows even a real cluster only in memory. */
        if (lacks_home)
                dlock->cluster_kept = false;
        (void)node_gets_plain(DLOCK_OP_CHECK, "x");
        ck_assert_int_eq(follows_to(to), from == DEVELOPMENT && to == DEVELOPMENT);
}

TEST(all_holds_are_lost_at_once_and_not_renewed)
{
        make_cluster(DEVELOPMENT);
        (void)held(1, 90000, 1000);
        const struct dlock_answer second = opened(60000, SESSION + 1);
        holds[1] = hold_of(&second, 1000, NULL);
        (void)node_gets_plain(DLOCK_OP_CHECK, "x");

        ck_assert(follows_to(DEVELOPMENT));
        ck_assert_int_eq(told.state, DLOCK_LOST);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(holds[1]), "was replaced"));

        node_welcome(0, cluster, NULL);
        const struct wire_request check = node_expect(0, WIRE_CHECK);
        ck_assert_uint_eq(check.min_index, 0);
        (void)answered_by(0, &check, WIRE_NO, 0);
        run_ms(40000);
        ck_assert_uint_eq(renewals, 0);
}

TEST(open_release_is_refused_and_open_preempt_begins_again)
{
        make_cluster(DEVELOPMENT);
        greeted_handle();
        (void)node_gets_plain(DLOCK_OP_RELEASE, "x");
        const struct wire_request before = node_gets_plain(DLOCK_OP_PREEMPT, "y");

        ck_assert(follows_to(DEVELOPMENT));
        node_welcome(0, cluster, NULL);
        const struct wire_request after = node_expect(0, WIRE_PREEMPT);
        ck_assert(!id128_equal(after.handle, before.handle));

        struct dlock_answer release;
        ck_assert_int_eq(dlock_next_sized(dlock, &release, sizeof(release)), 1);
        ck_assert_int_eq(release.outcome, DLOCK_NO);
        ck_assert_int_eq(release.cause, DLOCK_CAUSE_ENDED);
}

/* How a wait ends for a gateway. It tells its client "no" only if the cluster has refused the lock, and takes back
 * every other request. */
#include "libdlock/cancel.h"
#include "unit/wait_kit.h"

#define WAIT_MS 1000
#define HOUR_MS 3600000

FIXTURE(set_up, tear_down)

static struct wire_request gateway_waits(uint32_t ttl_ms, uint64_t wait_ms)
{
        const struct wire_request await = waiting(ttl_ms, /* session= */ 0, wait_ms);

        dlock_ask_once(dlock);
        return await;
}

static void expect_doubt_about_waiter(void)
{
        struct dlock_doubt doubt;

        ck_assert(dlock_get_doubt(dlock, &doubt));
        ck_assert_uint_eq(doubt.waiter, WAITER);
}

static const struct {
        enum wire_outcome release;
        enum dlock_outcome wait;
} ends[] = {
        { WIRE_YES, DLOCK_NO },
        { WIRE_NO, DLOCK_NO },
        { WIRE_UNKNOWN, DLOCK_UNKNOWN },
        { WIRE_REJECTED, DLOCK_UNKNOWN },
};

TEST_LOOP(wait_that_times_out_is_a_no_only_if_the_waiter_has_left, 0, ARRAY_SIZE(ends))
{
        (void)gateway_waits(HOUR_MS, WAIT_MS);
        pass_ms(WAIT_MS);
        ck_assert_int_eq(leaves(0, ends[_i].release).outcome, ends[_i].wait);
        if (ends[_i].wait == DLOCK_UNKNOWN)
                expect_doubt_about_waiter();
}

TEST_LOOP(wait_that_is_given_up_is_a_no_only_if_the_waiter_has_left, 0, ARRAY_SIZE(ends))
{
        (void)gateway_waits(HOUR_MS, HOUR_MS);
        ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        ck_assert_int_eq(leaves(0, ends[_i].release).outcome, ends[_i].wait);
        if (ends[_i].wait == DLOCK_UNKNOWN)
                expect_doubt_about_waiter();
}

TEST(wait_that_an_operator_ends_is_a_no)
{
        const struct wire_request await = gateway_waits(HOUR_MS, HOUR_MS);

        node_tell(0, &await, WIRE_NO, 0, NULL, "the wait has ended");
        ck_assert_int_eq(expect_answer(DLOCK_NO).cause, DLOCK_CAUSE_ENDED);
}

TEST(wait_whose_lease_has_expired_is_no_refusal)
{
        const struct wire_request await = gateway_waits(TTL_MS, HOUR_MS);

        pass_ms(TTL_MS);
        node_tell(0, &await, WIRE_NO, 0, NULL, "the wait has ended");
        (void)expect_answer(DLOCK_UNKNOWN);
}

TEST(grant_that_is_not_renewed_in_time_is_no_refusal)
{
        struct wire_request request;

        greeted_handle();
        dlock_ask_once(dlock);
        dlock_renew_late_grants(dlock);
        wait_id = submit((struct dlock_request){
                .operation = DLOCK_OP_PREEMPT, .lock = "x", .ttl_ms = 1000, .timeout_ms = 1500 });
        request = node_wait_request(0);
        pass_ms(1000);
        node_tell(0, &request, WIRE_YES, WAITER, "me", NULL);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_RENEW);

        pass_ms(500);
        ck_assert_int_eq(leaves(0, WIRE_YES).outcome, DLOCK_UNKNOWN);
        expect_doubt_about_waiter();
}

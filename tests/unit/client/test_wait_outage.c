/* The client library's waiting while no node of the cluster answers. */
#include "base/os/clock.h"
#include "unit/wait_kit.h"

#define HOUR_MS 3600000

/* No node is there, and the wait gets no answer. */
static void be_away(unsigned ms)
{
        node_stop(0);
        for (unsigned passed = 0; passed < ms; passed += 500) {
                pass_ms(499);
                go_on(1);
        }
}

static void come_back(void)
{
        node_start(0);
        node_greet(0);
}

/* Says yes to all that the waiter asks, until it has the lock. It asks for no new place. */
static struct dlock_answer grant_all(void)
{
        struct dlock_answer answer;
        struct wire_request request;

        for (int i = 0; i < PATIENCE_MS; i++) {
                ck_assert_int_eq(dlock_process(dlock), 0);
                if (dlock_next(dlock, &answer) == 1)
                        return answer;
                (void)poll(NULL, 0, 1);
                if (!node_hears_request(0, &request))
                        continue;
                ck_assert(request.type == WIRE_AWAIT || request.type == WIRE_RENEW || request.type == WIRE_KEEP);
                node_tell(0, &request, WIRE_YES, request.type == WIRE_RENEW ? WAITER : GRANT, "me", NULL);
        }
        ck_abort_msg("no answer");
}

static const struct {
        uint32_t ttl_ms;
        uint64_t session, wait_ms;
} kinds[] = {
        { TTL_MS, 0, DLOCK_WAIT_FOREVER },
        { TTL_MS, 0, 2 * HOUR_MS },
        { 0, 0, DLOCK_WAIT_FOREVER },
        { 0, 77, DLOCK_WAIT_FOREVER },
};

FIXTURE(set_up, tear_down)

TEST_LOOP(waiter_keeps_its_place_while_no_node_is_there, 0, 4)
{
        struct dlock_answer answer;

        (void)waiting(kinds[_i].ttl_ms, kinds[_i].session, kinds[_i].wait_ms);
        be_away(HOUR_MS);
        if (kinds[_i].session == 0)
                ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id), "no node with a majority answers");
        come_back();
        answer = grant_all();
        ck_assert_uint_eq(answer.id, wait_id);
        ck_assert_int_eq(answer.outcome, DLOCK_YES);
        ck_assert_uint_eq(answer.token, GRANT);
        if (kinds[_i].ttl_ms > 0)
                ck_assert_uint_gt(answer.deadline_ms, clock_boottime_ms() + TTL_MS / 2);
}

TEST_LOOP(wait_begins_while_no_node_is_there, 0, 4)
{
        struct wire_request request;

        start_nodes_and_handle(1);
        wait_id = submit_wait(kinds[_i].ttl_ms, kinds[_i].session, kinds[_i].wait_ms);
        be_away(HOUR_MS);
        ck_assert_ptr_nonnull(strstr(dlock_get_wait_reason(dlock, wait_id), "no server could be reached"));
        come_back();
        request = hear(0, WIRE_PREEMPT);
        node_tell(0, &request, WIRE_WAITING, WAITER, NULL, NULL);
        ck_assert_int_eq(grant_all().outcome, DLOCK_YES);
}

/* The first copy may have got a place, or the lock. A second place would block the lock until the first one expires. */
TEST_LOOP(wait_without_an_answer_is_sent_again_under_its_request_id, 0, 2)
{
        struct wire_request request;
        struct dlock_answer answer;

        greeted_handle();
        wait_id = submit_wait(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        first = node_wait_request(0);
        node_tell(0, &first, WIRE_UNKNOWN, 0, NULL, "no leader");
        request = hear(0, WIRE_PREEMPT);
        ck_assert(id128_equal(request.handle, first.handle) && request.seq == first.seq);
        ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id), "no leader");
        be_away(HOUR_MS);
        come_back();
        request = hear(0, WIRE_PREEMPT);
        ck_assert(id128_equal(request.handle, first.handle) && request.seq == first.seq);
        node_tell(0, &request, _i ? WIRE_YES : WIRE_WAITING, WAITER, "me", NULL);
        answer = grant_all();
        ck_assert_int_eq(answer.outcome, DLOCK_YES);
        ck_assert_uint_gt(answer.deadline_ms, clock_boottime_ms() + TTL_MS / 2);
}

/* Nodes would answer "unknown" to it for ever. */
TEST(wait_takes_a_new_request_id_before_the_nodes_forget_its_handle)
{
        struct wire_request request;

        greeted_handle();
        request = node_gets_plain(DLOCK_OP_PREEMPT, "y");
        (void)answered_by(0, &request, WIRE_YES, 5);
        wait_id = submit_wait(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        ck_assert_uint_eq(node_wait_request(0).seq, 2);
        be_away(HOUR_MS);
        come_back();
        ck_assert_uint_eq(hear(0, WIRE_PREEMPT).seq, 1);
}

/* The first copy may be granted in the session at any time. */
TEST(answer_keeps_its_token_while_the_cancel_of_other_copies_waits_for_the_cluster)
{
        struct wire_request request;
        struct dlock_answer answer;

        greeted_handle();
        wait_id = submit_wait(0, 77, DLOCK_WAIT_FOREVER);
        (void)hear(0, WIRE_PREEMPT);
        be_away(1000);
        come_back();
        request = hear(0, WIRE_PREEMPT);
        node_tell(0, &request, WIRE_REENTERED, GRANT, "me", NULL);
        (void)hear(0, WIRE_CANCEL);
        be_away(30000);
        come_back();
        request = hear(0, WIRE_CANCEL);
        node_tell(0, &request, WIRE_YES, 0, NULL, NULL);
        answer = expect_answer(DLOCK_REENTERED);
        ck_assert_uint_eq(answer.token, GRANT);
        ck_assert_str_eq(answer.owner, "me");
}

TEST(refusal_after_a_long_outage_is_not_final_in_a_session)
{
        struct wire_request request;

        greeted_handle();
        wait_id = submit_wait(0, 77, DLOCK_WAIT_FOREVER);
        (void)hear(0, WIRE_PREEMPT);
        be_away(HOUR_MS);
        come_back();
        request = hear(0, WIRE_PREEMPT);
        node_tell(0, &request, WIRE_REJECTED, 0, NULL, "limit reached");
        request = hear(0, WIRE_CANCEL);
        node_tell(0, &request, WIRE_YES, 0, NULL, NULL);
        (void)expect_answer(DLOCK_UNKNOWN);
}

/* An operator has broken the first lock during the outage, and the other one may be permanent. */
TEST(refused_keep_of_several_locks_is_not_final_after_an_outage)
{
        const struct dlock_request both = { .operation = DLOCK_OP_PREEMPT,
                                            .lock = "x",
                                            .wait_ms = DLOCK_WAIT_FOREVER,
                                            .further = (const char *const[]){ "y" },
                                            .further_count = 1 };
        struct wire_request request;

        greeted_handle();
        (void)submit(both);
        request = hear(0, WIRE_PREEMPT);
        node_tell(0, &request, WIRE_YES, GRANT, "me", NULL);
        (void)hear(0, WIRE_KEEP);
        be_away(HOUR_MS);
        come_back();
        request = hear(0, WIRE_KEEP);
        node_tell(0, &request, WIRE_NO, 0, NULL, NULL);
        (void)expect_answer(DLOCK_UNKNOWN);
}

TEST_LOOP(wait_for_a_cluster_ends_at_its_limit_or_when_it_is_given_up, 0, 2)
{
        uint64_t begin = clock_boottime_ms();

        start_nodes_and_handle(1);
        wait_id = submit_wait(TTL_MS, 0, _i ? DLOCK_WAIT_FOREVER : 60000);
        be_away(59000);
        if (_i)
                ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        (void)expect_answer(DLOCK_UNREACHABLE);
        ck_assert_uint_le(clock_boottime_ms() - begin, 61000);
}

TEST_LOOP(wait_ends_when_the_server_can_never_serve_it, 0, 2)
{
        if (_i) {
                (void)waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);
                node_hang_up(0);
        } else {
                start_nodes_and_handle(1);
                wait_id = submit_wait(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        }
        for (int i = 0; i < 2; i++) {
                (void)node_wait_hello(0);
                node_refuse(0, WIRE_REFUSAL_VERSION);
                node_hang_up(0);
        }
        stop_clock();
        (void)expect_reason(DLOCK_UNREACHABLE, "the node's reason");
}

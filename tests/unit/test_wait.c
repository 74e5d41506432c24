/* The client library's waiting: from the node's word that a request waits to the answer, whatever happens in between. */
#include "base/os/clock.h"
#include "unit/wait_kit.h"

FIXTURE(set_up, tear_down)

TEST(wait_has_the_reason_that_the_node_told)
{
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        struct dlock_answer answer;

        ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id), "");
        node_tell(0, &await, WIRE_WAITING, WAITER, NULL, "nothing is granted yet");
        await = hear(0, WIRE_AWAIT);
        ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id), "nothing is granted yet");
        ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id + 1), "");
        node_tell(0, &await, WIRE_YES, GRANT, "me", NULL);
        answer = expect_answer(DLOCK_YES);
        ck_assert_str_eq(answer.reason, "");
        ck_assert_str_eq(dlock_get_wait_reason(dlock, wait_id), "");
}

TEST(granted_lease_is_the_waiter_and_lives_from_its_last_renewal)
{
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER), renew;
        struct dlock_answer answer;
        uint64_t asked;

        stop_clock();
        pass_ms(TTL_MS / 2);
        asked = clock_boottime_ms();
        renew = node_expect(0, WIRE_RENEW);
        ck_assert_uint_eq(renew.session, WAITER);
        node_tell(0, &renew, WIRE_YES, WAITER, NULL, NULL);
        go_on(5);
        node_tell(0, &await, WIRE_YES, GRANT, "me", NULL);
        answer = expect_answer(DLOCK_YES);
        ck_assert_uint_eq(answer.id, wait_id);
        ck_assert_uint_eq(answer.token, GRANT);
        ck_assert_uint_eq(answer.session, WAITER);
        ck_assert_uint_eq(answer.ttl_ms, TTL_MS);
        ck_assert_uint_eq(answer.deadline_ms, asked + TTL_MS - TTL_MS / 100);
        ck_assert_str_eq(answer.owner, "me");
        ck_assert(!answer.timed_out);
        /* From here on it is the user's to renew. */
        pass_ms(TTL_MS / 2);
        node_hears_nothing(0);
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
}

TEST_LOOP(hold_without_a_time_to_live_is_made_one_that_lasts, 0, 2)
{
        struct wire_request request = waiting(0, 0, DLOCK_WAIT_FOREVER);
        struct dlock_answer answer;

        node_tell(0, &request, WIRE_YES, GRANT, "me", NULL);
        request = hear(0, WIRE_KEEP);
        ck_assert_uint_eq(request.token, GRANT);
        node_tell(0, &request, _i ? WIRE_NO : WIRE_YES, GRANT, NULL, NULL);
        answer = expect_answer(_i ? DLOCK_NO : DLOCK_YES);
        ck_assert_uint_eq(answer.token, _i ? 0 : GRANT);
        ck_assert_uint_eq(answer.session, 0);
        ck_assert_uint_eq(answer.ttl_ms, 0);
        ck_assert_uint_eq(answer.deadline_ms, 0);
        pass_s(20);
        node_hears_nothing(0);
}

TEST(grant_that_comes_while_it_is_given_up_is_none)
{
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        struct dlock_answer answer;

        ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        node_tell(0, &await, WIRE_YES, GRANT, "me", NULL);
        answer = leaves(0, WIRE_YES);
        ck_assert_int_eq(answer.outcome, DLOCK_NO);
        ck_assert(!answer.timed_out);
        ck_assert_int_eq(answer.cause, DLOCK_CAUSE_GIVEN_UP);
        ck_assert_uint_eq(answer.token, 0);
        ck_assert_int_eq(dlock_give_up(dlock, wait_id), -ENOENT);
}

TEST_LOOP(who_gives_up_before_it_knows_that_it_waits_leaves_as_soon_as_it_does, 0, 2)
{
        struct wire_request request;

        greeted_handle();
        wait_id = submit_wait(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        if (_i)
                ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        request = node_wait_request(0);
        ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        node_tell(0, &request, WIRE_WAITING, WAITER, NULL, NULL);
        ck_assert_int_eq(leaves(0, WIRE_YES).outcome, DLOCK_NO);
}

TEST(who_gives_up_what_does_not_wait_is_told_so)
{
        greeted_handle();
        ck_assert_int_eq(dlock_give_up(dlock, ask(DLOCK_OP_PREEMPT, "x")), -ENOENT);
        ck_assert_int_eq(dlock_give_up(dlock, 12345), -ENOENT);
}

TEST(wait_ends_with_its_lease)
{
        struct wire_request renew;
        struct dlock_answer answer;

        (void)waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        pass_ms(TTL_MS / 2);
        renew = node_expect(0, WIRE_RENEW);
        node_tell(0, &renew, WIRE_NO, 0, NULL, "no such session");
        answer = leaves(0, WIRE_NO);
        ck_assert_int_eq(answer.outcome, DLOCK_NO);
        ck_assert_ptr_nonnull(strstr(answer.reason, "the wait ended"));
        ck_assert_int_eq(answer.cause, DLOCK_CAUSE_ENDED);
}

/* Nobody may count on a lease that may have expired. */
TEST_LOOP(grant_that_is_told_late_needs_a_renewal, 0, 2)
{
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER), renew;
        uint64_t asked;

        stop_clock();
        node_tell(0, &await, WIRE_YES, GRANT, "me", NULL);
        pass_ms(TTL_MS);
        asked = clock_boottime_ms();
        renew = hear(0, WIRE_RENEW);
        go_on(5);
        node_tell(0, &renew, _i ? WIRE_NO : WIRE_YES, WAITER, NULL, NULL);
        if (_i)
                expect_new_place();
        else
                ck_assert_uint_eq(wait_answer().deadline_ms, asked + TTL_MS - TTL_MS / 100);
}

TEST(waiter_whose_lease_has_expired_queues_again)
{
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);

        node_tell(0, &await, WIRE_NO, 0, NULL, "no longer waiting");
        pass_ms(TTL_MS);
        expect_new_place();
}

/* In a session that somebody else renews it may still be granted. */
TEST(wait_in_a_session_that_nobody_could_give_up_is_not_known)
{
        struct wire_request release;

        (void)waiting(0, 77, 1000);
        pass_ms(1000);
        release = hear(0, WIRE_RELEASE);
        node_tell(0, &release, WIRE_UNKNOWN, 0, NULL, "no leader");
        (void)expect_reason(DLOCK_UNKNOWN, "may still be granted");
}

/* The renewal of its lease stands behind the request that ends it. */
TEST(lease_that_ends_with_the_patience_of_a_silent_node_is_renewed_no_more)
{
        struct wire_request renew;
        struct wire_frame frame;
        struct dlock_answer answer;

        (void)waiting(60000, 0, 17000);
        stop_clock();
        pass_ms(17000);
        (void)hear(0, WIRE_RELEASE);
        pass_ms(DLOCK_TIMEOUT_DEFAULT - 1);
        do
                renew = node_wait_request(0);        /* or a question for a sign of life */
        while (renew.type != WIRE_RENEW);
        pass_ms(1);
        answer = expect_answer(DLOCK_NO);
        ck_assert(answer.timed_out);
        ck_assert_int_eq(answer.cause, DLOCK_CAUSE_TIMED_OUT);
        pass_ms(1000);
        go_on(5);
        while (node_hears(0, &frame))
                ck_assert_int_ne(frame.type, WIRE_RENEW);
}

TEST_LOOP(answer_that_cannot_be_is_none, 0, 7)
{
        static const struct {
                enum wire_outcome outcome;
                uint64_t token;
                const char *owner;
        } lies[] = {
                { WIRE_WAITING, 0, NULL },
                { WIRE_WAITING, WAITER + 1, NULL },
                { WIRE_YES, 0, "me" },
                { WIRE_YES, WAITER - 1, "me" },
                { WIRE_YES, GRANT, "somebody" },
                { WIRE_YES, GRANT, NULL },
                { WIRE_REENTERED, GRANT, "me" },
        };
        struct wire_request await = waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);

        node_tell(0, &await, lies[_i].outcome, lies[_i].token, lies[_i].owner, NULL);
        go_on(20);
        /* The node is left, and asked anew. */
        node_hang_up(0);
        node_greet(0);
        await = hear(0, WIRE_AWAIT);
        node_tell(0, &await, WIRE_YES, GRANT, "me", NULL);
        (void)expect_answer(DLOCK_YES);
}

TEST_LOOP(first_answer_that_cannot_be_is_none, 0, 6)
{
        static const struct {
                uint64_t session, wait_ms, token;
                enum wire_outcome outcome;
        } lies[] = {
                { 0, 0, WAITER, WIRE_WAITING },
                { 0, 1000, 0, WIRE_WAITING },
                { 0, 1000, 0, WIRE_YES },
                { 0, 1000, GRANT, WIRE_REENTERED },
                { 77, 1000, 0, WIRE_REENTERED },
                { 77, 1000, 0, WIRE_YES },
        };
        struct wire_request request;

        greeted_handle();
        (void)submit_wait(lies[_i].session ? 0 : TTL_MS, lies[_i].session, lies[_i].wait_ms);
        request = node_wait_request(0);
        node_tell(0, &request, lies[_i].outcome, lies[_i].token, "me", NULL);
        ck_assert_int_eq(node_is_asked_again().type, WIRE_PREEMPT);
}

/* A node that has no news at once is not asked all the time. */
TEST(node_without_news_is_asked_now_and_then)
{
        struct wire_request await = waiting(60000, 0, DLOCK_WAIT_FOREVER);
        unsigned asked = 1;

        stop_clock();
        node_tell(0, &await, WIRE_WAITING, WAITER, NULL, NULL);
        for (unsigned ms = 0; ms < 5000; ms += 50) {
                pass_ms(50);
                go_on(2);
                if (!node_hears_request(0, &await))
                        continue;
                asked++;
                node_tell(0, &await, WIRE_WAITING, WAITER, NULL, NULL);
        }
        ck_assert_uint_ge(asked, 3);
        ck_assert_uint_le(asked, 12);
}

TEST_LOOP(handle_may_be_freed_while_it_waits, 0, 4)
{
        (void)waiting(_i == 1 ? 0 : TTL_MS, _i == 2 ? 0 : 0, _i == 3 ? 1000 : DLOCK_WAIT_FOREVER);
        if (_i == 3)
                pass_ms(1000);
        if (_i >= 2)
                ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        go_on(5);
        dlock = dlock_free(dlock);
}

TEST(child_does_not_wait_for_its_parent)
{
        pid_t child;

        (void)waiting(TTL_MS, 0, DLOCK_WAIT_FOREVER);
        child = fork();
        if (child == 0) {
                struct dlock_answer answer;
                bool well = dlock_give_up(dlock, wait_id) == -ECHILD && dlock_process(dlock) == -ECHILD && dlock_next(dlock, &answer) == -ECHILD;

                dlock_free(dlock);
                _exit(well ? 0 : 1);
        }
        expect_success(child);
        node_hears_nothing(0);
        ck_assert_int_eq(dlock_give_up(dlock, wait_id), 0);
        ck_assert_int_eq(leaves(0, WIRE_YES).outcome, DLOCK_NO);
}

/* It was refused by one node and had got the lock through another: what is told then is the waiter, as to any retry. */
TEST_LOOP(wait_that_was_called_off_too_late_goes_on, 0, 2)
{
        struct wire_request request;
        struct dlock_answer answer;

        start_nodes_and_handle(2);
        wait_id = submit_wait(_i ? 0 : TTL_MS, 0, DLOCK_WAIT_FOREVER);
        (void)node_is_asked(0);
        node_stop(0);
        request = node_is_asked(1);
        ck_assert_int_eq(request.type, WIRE_PREEMPT);
        node_tell(1, &request, WIRE_NO, 5, NULL, "already granted within the period, to bob");
        request = node_expect(1, WIRE_CANCEL);
        node_tell(1, &request, WIRE_WAITING, WAITER, NULL, NULL);
        request = hear(1, WIRE_AWAIT);
        node_tell(1, &request, WIRE_YES, GRANT, "me", NULL);
        if (_i) {
                request = hear(1, WIRE_KEEP);
                ck_assert_uint_eq(request.token, GRANT);
                node_tell(1, &request, WIRE_YES, GRANT, NULL, NULL);
        }
        answer = expect_answer(DLOCK_YES);
        ck_assert_uint_eq(answer.token, GRANT);
        ck_assert_uint_eq(answer.session, _i ? 0 : WAITER);
        ck_assert_str_eq(answer.owner, "me");
        ck_assert_str_eq(answer.reason, "");
}

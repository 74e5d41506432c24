/* The client library with sessions and leases: what is asked, and until when an answer lets a client believe that it lives. */
#include "base/os/clock.h"
#include "unit/fake_node.h"

#define SESSION 77
#define TTL_MS 10050

/* The same less 1 %, rounded so that it is never too long. */
#define LIFE_MS (TTL_MS - 101)

static struct dlock_request open_request(void)
{
        return (struct dlock_request){ .operation = DLOCK_OP_OPEN, .ttl_ms = TTL_MS };
}

static struct dlock_request lease_request(void)
{
        return (struct dlock_request){ .operation = DLOCK_OP_PREEMPT, .lock = "x", .ttl_ms = TTL_MS };
}

static struct dlock_request renew_request(void)
{
        return (struct dlock_request){ .operation = DLOCK_OP_RENEW, .session = SESSION, .ttl_ms = TTL_MS };
}

static struct dlock_request close_request(void)
{
        return (struct dlock_request){ .operation = DLOCK_OP_CLOSE, .session = SESSION };
}

/* The answer was sent for between two moments, and no earlier one is told. */
static void check_deadline(const struct dlock_answer *answer, uint64_t sent_after, uint64_t sent_before)
{
        ck_assert_uint_eq(answer->ttl_ms, TTL_MS);
        ck_assert_uint_ge(answer->deadline_ms, sent_after + LIFE_MS);
        ck_assert_uint_le(answer->deadline_ms, sent_before + LIFE_MS);
}

FIXTURE(set_up, tear_down)

TEST(renew_needs_no_request_id_and_moves_the_deadline)
{
        struct wire_request seen;
        struct dlock_answer answer;
        uint64_t before, after;

        greeted_handle();
        before = clock_boottime_ms();
        seen = node_gets(renew_request());
        after = clock_boottime_ms();
        ck_assert_int_eq(seen.type, WIRE_RENEW);
        ck_assert_str_eq(seen.client.text, "me");
        ck_assert_uint_eq(seen.session, SESSION);
        answer = answered_by(0, &seen, WIRE_YES, SESSION);
        ck_assert_uint_eq(answer.session, SESSION);
        ck_assert_uint_eq(answer.token, 0);
        check_deadline(&answer, before, after);

        /* Whoever does not say how long it lives is not told until when. */
        seen = node_gets((struct dlock_request){ .operation = DLOCK_OP_RENEW, .session = SESSION });
        pass_s(5);
        answer = answered_by(0, &seen, WIRE_YES, SESSION);
        ck_assert_uint_eq(answer.session, SESSION);
        ck_assert_uint_eq(answer.deadline_ms, 0);

        seen = node_gets(renew_request());
        answer = answered_by(0, &seen, WIRE_NO, 90);
        ck_assert_uint_eq(answer.session, 0);
        ck_assert_uint_eq(answer.deadline_ms, 0);
}

TEST_LOOP(close_is_asked_under_a_request_id, 0, 2)
{
        static const enum wire_outcome outcomes[] = { WIRE_YES, WIRE_NO };
        struct wire_request seen;
        struct dlock_answer answer;

        greeted_handle();
        seen = node_gets(close_request());
        ck_assert_int_eq(seen.type, WIRE_CLOSE);
        ck_assert_str_eq(seen.client.text, "me");
        ck_assert(!id128_is_null(seen.handle));
        ck_assert_uint_eq(seen.session, SESSION);
        answer = answered_by(0, &seen, outcomes[_i], SESSION);
        ck_assert_uint_eq(answer.token, 0);
        ck_assert_uint_eq(answer.session, 0);
        ck_assert_uint_eq(answer.deadline_ms, 0);
}

/* One has been sent to node 0, which took it with it, and then to node 1 half a second later. */
static struct wire_request sent_twice(struct dlock_request request, struct wire_request *ret_first, uint64_t sent_before[2])
{
        struct wire_request again;

        start_nodes_and_handle(2);
        (void)submit(request);
        *ret_first = node_is_asked(0);
        sent_before[0] = clock_boottime_ms();
        pass_ms(500);
        node_stop(0);
        again = node_is_asked(1);
        sent_before[1] = clock_boottime_ms();
        return again;
}

TEST(deadline_counts_from_the_copy_of_a_renewal_that_was_answered)
{
        struct wire_request first, again;
        struct dlock_answer answer;
        uint64_t sent_before[2];

        again = sent_twice(renew_request(), &first, sent_before);
        node_answer(1, &again, WIRE_YES, SESSION);
        answer = wait_answer();
        check_deadline(&answer, sent_before[0] + 500, sent_before[1]);
}

TEST_LOOP(refused_open_and_close_are_told_at_once_although_sent_twice, 0, 4)
{
        static const enum wire_outcome outcomes[] = { WIRE_NO, WIRE_REJECTED };
        struct wire_request first, again;
        uint64_t sent_before[2];

        again = sent_twice(_i / 2 == 0 ? open_request() : close_request(), &first, sent_before);
        (void)answered_by(1, &again, outcomes[_i % 2], 9);
        node_hears_nothing(1);
}

TEST_LOOP(refused_lease_that_was_sent_twice_is_called_off, 0, 2)
{
        struct wire_request first, again, cancel;
        struct dlock_answer answer;
        uint64_t sent_before[2];

        again = sent_twice(lease_request(), &first, sent_before);
        node_answer(1, &again, WIRE_NO, 9);
        cancel = node_expect(1, WIRE_CANCEL);
        node_tell(1, &cancel, WIRE_YES, _i == 0 ? 0 : 15, NULL, NULL);
        answer = expect_answer(_i == 0 ? DLOCK_NO : DLOCK_YES);
        ck_assert_uint_eq(answer.session, _i == 0 ? 0 : 15);
        if (_i == 1)
                ck_assert_uint_le(answer.deadline_ms, sent_before[0] + LIFE_MS);
}

TEST_LOOP(yes_after_the_time_to_live_is_unknown, 0, 3)
{
        struct dlock_request requests[] = { open_request(), lease_request(), renew_request() };
        struct wire_request seen;
        struct dlock_answer answer;

        greeted_handle();
        requests[_i].timeout_ms = 60000;
        seen = node_gets(requests[_i]);
        pass_ms(LIFE_MS);
        node_answer(0, &seen, WIRE_YES, SESSION);
        answer = expect_reason(DLOCK_UNKNOWN, "granted as 77, but the answer came so late");
        ck_assert_uint_eq(answer.session, 0);
        ck_assert_uint_eq(answer.deadline_ms, 0);
        /* Whoever wants to give it up knows which it is. */
        ck_assert_uint_eq(answer.token, _i == 1 ? SESSION : 0);
}

/* Of another session, or of none: the connection is given up, and another one asks again. */
TEST_LOOP(yes_for_something_else_is_no_answer, 0, 3)
{
        struct dlock_request requests[] = { renew_request(), open_request(), lease_request() };
        struct wire_request seen;

        greeted_handle();
        seen = node_gets(requests[_i]);
        node_tell(0, &seen, WIRE_YES, _i == 0 ? SESSION + 1 : 0, NULL, NULL);
        seen = node_is_asked_again();
        (void)answered_by(0, &seen, WIRE_YES, SESSION);
}

TEST_LOOP(open_and_close_that_nobody_answered_may_have_happened_and_a_renewal_is_only_not_known, 0, 3)
{
        struct dlock_request requests[] = { open_request(), close_request(), renew_request() };
        struct dlock_answer answer;

        greeted_handle();
        (void)node_gets(requests[_i]);
        pass_s(11);
        answer = expect_answer(DLOCK_UNKNOWN);
        ck_assert_int_eq(strstr(answer.reason, "it may have happened or not") != NULL, _i < 2);
        ck_assert_uint_eq(answer.session, 0);
}

TEST(renewal_is_not_awaited_from_servers_that_are_gone)
{
        struct dlock_request request = renew_request();

        request.timeout_ms = 3600000;
        greeted_handle();
        (void)node_gets(request);
        node_stop(0);
        (void)expect_answer(DLOCK_UNREACHABLE);
}

TEST_LOOP(open_and_renew_ask_for_an_id_when_one_is_wanted, 0, 2)
{
        struct wire_hello hello;

        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_set_client(dlock, ""), 0);
        (void)submit(_i == 0 ? open_request() : renew_request());
        hello = node_wait_hello(0);
        ck_assert(hello.assign);
        node_welcome(0, cluster, "assigned-7");
        ck_assert_str_eq(node_wait_request(0).client.text, "assigned-7");
}

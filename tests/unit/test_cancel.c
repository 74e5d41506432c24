/* The client library with a request that was refused and had been sent more than once: no copy of it may happen later. */
#include "libdlock/cancel.h"
#include "unit/fake_node.h"

static const enum dlock_operation operations[] = { DLOCK_OP_PREEMPT, DLOCK_OP_RELEASE };
static const enum wire_type types[] = { WIRE_PREEMPT, WIRE_RELEASE };

/* A handle whose request has been sent to node 0, which fell silent for ever, and then to node 1. Returns that second copy. */
static struct wire_request sent_twice(enum dlock_operation operation)
{
        struct wire_request first = first_request(2, operation);

        node_stop(0);
        return node_wait_copy(1, &first);
}

static void check_cancel_of(const struct wire_request *cancel, const struct wire_request *request)
{
        ck_assert_int_eq(cancel->type, WIRE_CANCEL);
        ck_assert(id128_equal(cancel->handle, request->handle));
        ck_assert_uint_eq(cancel->seq, request->seq);
        ck_assert_str_eq(cancel->client.text, request->client.text);
        ck_assert_str_eq(cancel->name.text, request->name.text);
        ck_assert_uint_gt(cancel->deadline_ms, 0);
        ck_assert_uint_le(cancel->deadline_ms, DLOCK_TIMEOUT_DEFAULT);
}

/* Node 1 refuses, and is asked that it shall not happen. */
static struct wire_request refused(const struct wire_request *request, enum wire_outcome outcome)
{
        struct wire_request cancel;

        node_answer(1, request, outcome, 9);
        cancel = node_wait_request(1);
        check_cancel_of(&cancel, request);
        return cancel;
}

FIXTURE(set_up, tear_down)

TEST_LOOP(refusal_of_one_copy_is_told_when_no_copy_can_happen, 0, 2)
{
        struct wire_request request = sent_twice(operations[_i]), cancel, next;
        struct dlock_answer answer;

        ck_assert_int_eq(request.type, types[_i]);
        cancel = refused(&request, WIRE_NO);
        go_on(5);
        node_tell(1, &cancel, WIRE_YES, 0, NULL, NULL);
        answer = expect_answer(DLOCK_NO);
        ck_assert_int_eq(answer.operation, operations[_i]);
        ck_assert_str_eq(answer.owner, "somebody");
        ck_assert_uint_eq(answer.token, 3);
        ck_assert_uint_eq(answer.index, 9);
        ck_assert_str_eq(answer.reason, "");
        ck_assert_ptr_nonnull(strstr(answer.server, "1.sock"));
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
        /* What the nodes have heard of the handle is in their log. */
        (void)ask(operations[_i], "x");
        next = node_expect(1, types[_i]);
        ck_assert(id128_equal(next.handle, request.handle));
        ck_assert_uint_eq(next.seq, request.seq + 1);
}

TEST_LOOP(rejection_of_one_copy_is_told_when_no_copy_can_happen, 0, 2)
{
        struct wire_request request = sent_twice(operations[_i]), cancel = refused(&request, WIRE_REJECTED);
        struct dlock_answer answer;

        node_tell(1, &cancel, WIRE_YES, 0, NULL, NULL);
        answer = expect_answer(DLOCK_REJECTED);
        ck_assert_str_eq(answer.reason, "because");
        ck_assert_ptr_null(answer.owner);
}

TEST_LOOP(refusal_of_one_copy_is_a_yes_when_another_has_happened, 0, 2)
{
        struct wire_request request = sent_twice(operations[_i]), cancel = refused(&request, WIRE_NO);
        struct dlock_answer answer;

        node_tell(1, &cancel, WIRE_YES, 17, NULL, NULL);
        answer = expect_answer(DLOCK_YES);
        ck_assert_uint_eq(answer.token, 17);
        ck_assert_uint_eq(answer.index, 20);
        if (_i == 0)
                ck_assert_str_eq(answer.owner, "me");
        else
                ck_assert_ptr_null(answer.owner);
        ck_assert_str_eq(answer.reason, "");
}

/* And nothing of the refusal is left, nor of the handle. */
static void check_unknown(const struct wire_request *request, const char *reason)
{
        struct dlock_answer answer = wait_answer();
        struct wire_request next;

        ck_assert_int_eq(answer.outcome, DLOCK_UNKNOWN);
        ck_assert_ptr_null(answer.owner);
        ck_assert_uint_eq(answer.token, 0);
        ck_assert_uint_eq(answer.index, 0);
        ck_assert_ptr_nonnull(strstr(answer.reason, "refused, but an earlier copy of this request"));
        ck_assert_msg(strstr(answer.reason, reason) != NULL, "%s", answer.reason);
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        if (nodes[1].fd < 0)
                node_greet(1);
        next = node_wait_request(1);
        ck_assert(!id128_equal(next.handle, request->handle));
        ck_assert_uint_eq(next.seq, 1);
}

TEST_LOOP(cancel_that_nobody_answers_leaves_the_outcome_unknown, 0, 2)
{
        struct wire_request request = sent_twice(operations[_i]), cancel = refused(&request, WIRE_NO), again;

        /* It is sent again like any other request. */
        node_hang_up(1);
        again = node_is_asked(1);
        check_cancel_of(&again, &request);
        ck_assert_uint_eq(again.tag, cancel.tag);
        pass_s(10);
        check_unknown(&request, "no answer from");
}

TEST_LOOP(cancel_that_finds_no_server_leaves_the_outcome_unknown, 0, 2)
{
        struct wire_request request = sent_twice(operations[_i]);

        (void)refused(&request, WIRE_NO);
        node_stop(1);
        /* Longer than it takes to say that nobody is there, of what has not been sent. */
        go_on(1500);
        pass_s(10);
        ck_assert_int_eq(dlock_process(dlock), 0);
        node_start(1);
        check_unknown(&request, "1.sock");
}

TEST_LOOP(cancel_that_is_not_carried_out_leaves_the_outcome_unknown, 0, 3)
{
        static const enum wire_outcome outcomes[] = { WIRE_UNKNOWN, WIRE_REJECTED, WIRE_NO };
        struct wire_request request = sent_twice(DLOCK_OP_PREEMPT), cancel = refused(&request, WIRE_NO);

        node_answer(1, &cancel, outcomes[_i], 30);
        if (_i == 0) {                       /* the other one, too, cannot tell */
                node_start(0);
                cancel = node_is_asked(0);
                node_answer(0, &cancel, WIRE_UNKNOWN, 0);
                node_stop(0);
                node_hang_up(1);
        }
        check_unknown(&request, _i == 2 ? "could not rule it out" : "because");
}

TEST(copy_that_a_node_could_not_judge_is_a_copy)
{
        struct wire_request first = first_request(2, DLOCK_OP_PREEMPT), again, cancel;

        node_answer(0, &first, WIRE_UNKNOWN, 0);
        again = node_is_asked(1);
        cancel = refused(&again, WIRE_NO);
        node_tell(1, &cancel, WIRE_YES, 0, NULL, NULL);
        (void)expect_answer(DLOCK_NO);
}

TEST(refusal_after_a_minute_is_not_cancelled_any_more)
{
        struct wire_request first, again;
        struct wire_frame frame;

        start_nodes_and_handle(2);
        ck_assert_int_eq(dlock_set_timeout(dlock, 600000), 0);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        first = node_is_asked(0);
        node_stop(0);
        again = node_wait_copy(1, &first);
        pass_s(61);
        node_answer(1, &again, WIRE_NO, 9);
        (void)expect_answer(DLOCK_UNKNOWN);
        ck_assert(!node_hears(1, &frame));
}

/* A request for "x" that ended "unknown". */
static struct wire_request ended_unknown(uint64_t wait_ms, struct dlock_doubt *ret_doubt)
{
        struct wire_request request;

        greeted_handle();
        ck_assert(!dlock_get_doubt(dlock, ret_doubt));
        (void)submit((struct dlock_request){ .operation = DLOCK_OP_PREEMPT, .lock = "x", .ttl_ms = 60000,
                                             .wait_ms = wait_ms });
        request = node_wait_request(0);
        pass_s(10);
        (void)expect_answer(DLOCK_UNKNOWN);
        ck_assert(dlock_get_doubt(dlock, ret_doubt));
        return request;
}

/* Node 0 gets the cancel of that request. */
static struct wire_request cancelled(const struct dlock_doubt *doubt, const struct wire_request *request)
{
        struct wire_request cancel;

        ck_assert_int_gt(dlock_cancel(dlock, doubt), 0);
        if (nodes[0].fd < 0)
                node_greet(0);
        cancel = node_wait_request(0);
        check_cancel_of(&cancel, request);
        return cancel;
}

TEST_LOOP(unknown_request_can_be_cancelled_until_a_node_is_certain, 0, 2)
{
        struct dlock_doubt doubt;
        struct wire_request request = ended_unknown(0, &doubt), cancel;
        struct dlock_answer answer;

        for (int i = 0; i < 3; i++) {
                cancel = cancelled(&doubt, &request);
                pass_s(10);
                (void)expect_answer(DLOCK_UNKNOWN);
        }
        /* Long after it was asked for. */
        pass_s(3600);
        cancel = cancelled(&doubt, &request);
        node_tell(0, &cancel, WIRE_YES, _i == 0 ? 0 : 17, NULL, NULL);
        answer = expect_answer(_i == 0 ? DLOCK_NO : DLOCK_YES);
        ck_assert_uint_eq(answer.token, _i == 0 ? 0 : 17);
        ck_assert(!dlock_get_doubt(dlock, &doubt));
}

TEST(unknown_request_that_waits_leaves_the_queue)
{
        struct dlock_doubt doubt;
        struct wire_request request = ended_unknown(5000, &doubt), cancel = cancelled(&doubt, &request), leave;

        node_answer(0, &cancel, WIRE_WAITING, 9);
        leave = node_expect(0, WIRE_RELEASE);
        ck_assert_uint_eq(leave.token, 3);
        node_answer(0, &leave, WIRE_YES, 10);
        (void)expect_answer(DLOCK_NO);
}

TEST(request_for_another_client_keeps_that_id_in_its_wait_and_its_cancel)
{
        const struct dlock_request asked = { .operation = DLOCK_OP_PREEMPT, .lock = "x", .ttl_ms = 60000, .wait_ms = 5000 };
        struct wire_request request, cancel, leave;
        struct dlock_doubt doubt;

        greeted_handle();
        ck_assert_int_eq(dlock_submit_as(dlock, "no space", &asked, sizeof(asked)), -EINVAL);
        ck_assert_int_gt(dlock_submit_as(dlock, "other", &asked, sizeof(asked)), 0);
        request = node_wait_request(0);
        ck_assert_str_eq(request.client.text, "other");
        pass_s(10);
        (void)expect_answer(DLOCK_UNKNOWN);
        ck_assert(dlock_get_doubt(dlock, &doubt));
        cancel = cancelled(&doubt, &request);
        node_answer(0, &cancel, WIRE_WAITING, 9);
        leave = node_expect(0, WIRE_RELEASE);
        ck_assert_str_eq(leave.client.text, "other");
}

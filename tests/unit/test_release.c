/* The client library with releases, each of one hold: who does not say which is asked for the token first. */
#include "unit/fake_node.h"

static void release(uint64_t token)
{
        (void)submit((struct dlock_request){ .operation = DLOCK_OP_RELEASE, .lock = "x", .token = token });
}

static struct wire_request wait_question(unsigned n)
{
        struct wire_request request = node_expect(n, WIRE_CHECK);

        ck_assert(request.consistent);
        ck_assert_str_eq(request.client.text, "me");      /* of those who hold it together this one is meant */
        ck_assert_uint_eq(request.token, 0);
        ck_assert_str_eq(request.name.text, "x");
        return request;
}

static struct wire_request wait_release(unsigned n, uint64_t token)
{
        struct wire_request request = node_expect(n, WIRE_RELEASE);

        ck_assert_str_eq(request.client.text, "me");
        ck_assert_uint_eq(request.token, token);
        return request;
}

FIXTURE(set_up, tear_down)

/* The node cannot tell, is gone, or is silent. */
TEST_LOOP(question_without_an_answer_releases_nothing, 0, 3)
{
        static const char *const reasons[] = { "because", "", "nothing was released" };
        struct wire_request request;
        struct dlock_answer answer;

        greeted_handle();
        release(0);
        request = wait_question(0);
        if (_i == 0)
                node_answer(0, &request, WIRE_UNKNOWN, 0);
        if (_i == 1)
                node_stop(0);
        pass_s(_i == 0 ? 0 : 11);
        answer = expect_reason(_i == 1 ? DLOCK_UNREACHABLE : DLOCK_UNKNOWN, reasons[_i]);
        ck_assert_ptr_null(strstr(answer.reason, "may have happened"));
}

TEST(copies_of_the_question_are_no_copies_of_the_release)
{
        struct wire_request request;

        start_nodes_and_handle(2);
        release(0);
        node_greet(0);
        (void)wait_question(0);
        node_stop(0);
        node_greet(1);
        request = wait_question(1);
        node_tell(1, &request, WIRE_YES, 21, "me", NULL);
        request = wait_release(1, 21);
        node_answer(1, &request, WIRE_NO, 30);   /* the only copy: nothing to cancel */
        (void)expect_answer(DLOCK_NO);
}

/* The nodes forget a handle in ten minutes, and finding out may take longer. */
TEST_LOOP(release_that_was_found_late_has_a_new_handle, 0, 2)
{
        struct wire_request request;
        struct id128 handle;

        greeted_handle();
        ck_assert_int_eq(dlock_set_timeout(dlock, 3600000), 0);
        request = node_gets_plain(DLOCK_OP_PREEMPT, "x");
        handle = request.handle;
        (void)answered_by(0, &request, WIRE_YES, 21);
        release(0);
        request = wait_question(0);
        pass_s(_i ? 1200 : 10);
        node_tell(0, &request, WIRE_YES, 21, "me", NULL);
        request = wait_release(0, 21);
        ck_assert(id128_equal(request.handle, handle) == (_i == 0));
        ck_assert_uint_eq(request.seq, _i ? 1 : 2);
}

TEST(what_a_node_said_of_the_question_is_not_said_of_the_release)
{
        struct wire_request request;
        struct dlock_answer answer;

        start_nodes_and_handle(2);
        release(0);
        node_greet(0);
        request = wait_question(0);
        node_answer(0, &request, WIRE_UNKNOWN, 0);
        node_greet(1);
        request = wait_question(1);
        node_tell(1, &request, WIRE_YES, 21, "me", NULL);
        (void)wait_release(1, 21);
        pass_s(11);
        answer = expect_reason(DLOCK_UNKNOWN, "may have happened");
        ck_assert_ptr_null(strstr(answer.reason, "because"));
}

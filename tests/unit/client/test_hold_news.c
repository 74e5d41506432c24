/* The client library asks a node to say at once when a hold ends. */
#include "unit/hold_kit.h"

static void tell_listener(enum wire_outcome outcome, const char *reason)
{
        node_tell(0, &listened, outcome, outcome == WIRE_WAITING ? listened.token : 0, NULL, reason);
        listened = (struct wire_request){ 0 };
}

/* A renewal is far away. */
static struct dlock_hold *listening(void)
{
        struct dlock_hold *hold = held(1, 60000, 1000);

        run_ms(900);
        ck_assert_int_eq(listened.type, 0); /* what is held for so short a time costs nothing more */
        run_ms(200);
        ck_assert_int_eq(listened.type, WIRE_AWAIT);
        ck_assert_uint_eq(listened.name.size, 0);
        ck_assert_uint_eq(listened.token, SESSION);
        ck_assert_uint_eq(renewals, 0);
        return hold;
}

static const struct {
        const char *label;
        enum wire_outcome renewal;
        enum dlock_hold_state state;
} after_news[] = {
        { "it is confirmed", WIRE_NO, DLOCK_LOST },
        { "nobody can confirm it", WIRE_UNKNOWN, DLOCK_LOST },
        { "it is not so", WIRE_YES, DLOCK_HELD },
};

FIXTURE(begin, end)

TEST_LOOP(end_of_a_lease_is_told_before_its_renewal_would_tell, 0, sizeof(after_news) / sizeof(after_news[0]))
{
        struct dlock_hold *hold = listening();
        struct wire_request renewal;
        uint64_t before = clock_boottime_ms();

        tell_listener(WIRE_NO, "an operator broke the lock");
        renewal = node_expect(0, WIRE_RENEW);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        answer_renewal(0, &renewal, after_news[_i].renewal);
        run_ms(20);
        ck_assert_msg(dlock_hold_get_state(hold) == after_news[_i].state, "%s", after_news[_i].label);
        ck_assert_uint_le(clock_boottime_ms() - before, 20 + SLACK_MS);
        ck_assert_int_eq(told.count, after_news[_i].state == DLOCK_LOST);
        if (told.count > 0)
                ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), ": an operator broke the lock"));
}

/* Its yes may be of before. */
TEST(renewal_that_was_under_way_confirms_nothing)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        struct wire_request request;

        run_ms(1000);
        pass_ms(3000);
        request = wait_request(0);
        ck_assert_int_eq(request.type, WIRE_RENEW);
        tell_listener(WIRE_NO, "the session or lease has ended");
        for (int i = 0; i < 10; i++)
                ck_assert_int_eq(dlock_process(dlock), 0);
        answer_renewal(0, &request, WIRE_YES);
        request = wait_request(0);
        ck_assert_int_eq(request.type, WIRE_RENEW);
        answer_renewal(0, &request, WIRE_NO);
        run_ms(20);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_LOST);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), ": the session or lease has ended"));
}

/* A node that takes no more such questions says so at once. */
TEST(node_without_news_is_asked_again_but_not_all_the_time)
{
        struct dlock_hold *hold = listening();

        tell_listener(WIRE_WAITING, "");
        run_ms(16000);
        ck_assert_int_eq(listened.type, 0);
        run_ms(7000);
        ck_assert_int_eq(listened.type, WIRE_AWAIT);
        ck_assert_uint_eq(told.count, 0);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
}

/* The renewals, and the questions for the end, of two holds. */
static void hear_both(struct wire_request asked[2], bool answers)
{
        unsigned renewed = 0, listening_again = 0;

        while (renewed < 2 || listening_again < 2) {
                struct wire_request request = node_wait_request(0);

                if (request.type == WIRE_AWAIT) {
                        listening_again++;
                        asked[request.token - SESSION] = request;
                } else if (request.type == WIRE_RENEW) {
                        renewed++;
                        if (answers)
                                answer_renewal(0, &request, WIRE_YES);
                }
        }
}

/* Two of them, so that one is behind the other in the lists of the handle. The node says that both have ended, and
 * answers nothing more. */
TEST(hold_that_ends_while_its_renewal_gets_no_answer_drops_what_is_asked_for_it_once)
{
        struct wire_request request, asked[2] = { { .tag = 0 } };
        struct dlock_answer answer;

        (void)held(1, 60000, 1000);
        answer = opened(60000, SESSION + 1);
        holds[1] = hold_of(&answer, 1000, NULL);
        pass_ms(1100);
        for (unsigned i = 0; i < 2; i++) {
                request = node_expect(0, WIRE_AWAIT);
                listened = request;
                tell_listener(WIRE_WAITING, "");
        }
        pass_ms(30000);
        hear_both(asked, true);
        pass_ms(28000);
        for (unsigned i = 0; i < 2; i++) {
                listened = asked[i];
                tell_listener(WIRE_NO, "the session or lease has ended");
        }
        hear_both(asked, false);
        pass_ms(70000);
        ck_assert_int_eq(dlock_process(dlock), 0);
        ck_assert_int_eq(dlock_hold_get_state(holds[0]), DLOCK_LOST);
        ck_assert_int_eq(dlock_hold_get_state(holds[1]), DLOCK_LOST);
        run_ms(20);
}

/* It owes no answer to those who listen, and the renewals prove that it lives. */
TEST(node_is_not_asked_for_signs_of_life_since_a_hold_listens)
{
        unsigned questions = 0, renewed = 0;

        (void)held(1, 30000, 1000);
        for (unsigned i = 0; i < 12000; i++) {
                struct wire_request request;

                pass_ms(5);
                ck_assert_int_eq(dlock_process(dlock), 0);
                while (node_hears_request(0, &request)) {
                        questions += request.type == WIRE_STATUS;
                        renewed += request.type == WIRE_RENEW;
                        if (request.type == WIRE_RENEW)
                                answer_renewal(0, &request, WIRE_YES);
                }
        }
        ck_assert_uint_ge(renewed, 5);
        ck_assert_uint_eq(questions, 0);
}

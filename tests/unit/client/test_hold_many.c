/* Many holds of one handle of the client library. */
#include "unit/hold_kit.h"

FIXTURE(begin, end)

TEST(two_holds_of_one_handle_are_two)
{
        struct told other = { 0 };
        struct dlock_answer answer;
        struct wire_request request;
        bool refused = false;

        (void)held(1, 9000, 1000);
        answer = opened(3000, SESSION + 1);
        holds[1] = hold_of(&answer, 300, &other);
        ck_assert_uint_eq(dlock_hold_get_session(holds[1]), SESSION + 1);
        /* One ends, the other does not. */
        for (int i = 0; i < 100; i++) {

                pass_ms(100);
                ck_assert_int_eq(dlock_process(dlock), 0);
                while (node_hears_request(0, &request)) {
                        if (request.type == WIRE_AWAIT)
                                continue;
                        ck_assert_int_eq(request.type, WIRE_RENEW);
                        ck_assert_msg(!refused || request.session == SESSION, "renewed after its end");
                        refused = refused || request.session != SESSION;
                        answer_renewal(0, &request, request.session == SESSION ? WIRE_YES : WIRE_NO);
                }
        }
        ck_assert(refused);
        ck_assert_int_eq(dlock_hold_get_state(holds[0]), DLOCK_HELD);
        ck_assert_uint_eq(told.count, 0);
        ck_assert_int_eq(dlock_hold_get_state(holds[1]), DLOCK_LOST);
        ck_assert_uint_eq(other.count, 1);
}

#define MANY 1000

static void check_many(struct dlock_hold *const many[MANY])
{
        for (unsigned i = 0; i < MANY; i++) {
                ck_assert_int_eq(dlock_hold_get_state(many[i]), DLOCK_HELD);
                ck_assert_uint_ge(dlock_hold_get_deadline(many[i]), clock_boottime_ms() + 9900 - 3670 - SLACK_MS);
        }
}

/* A thousand of one handle are all renewed, also through the next server when the first vanishes. */
TEST(thousand_holds_live)
{
        struct dlock_hold *many[MANY];
        struct dlock_answer answer;
        struct told all = { 0 };

        (void)held(2, 10000, 1000);
        holds[0] = dlock_hold_free(holds[0]);
        answer = opened(10000, 1);
        for (unsigned i = 0; i < MANY; i++, answer.session++) {
                many[i] = hold_of(&answer, 1000, &all);
        }
        run_ms(12000);
        check_many(many);
        moods[0] = IS_SILENT;
        run_ms(12000);
        check_many(many);
        ck_assert_uint_eq(all.lost_at, 0);
        ck_assert_uint_ge(renewals, 6 * MANY);
        ck_assert_uint_le(renewals, 11 * MANY);
        for (unsigned i = 0; i < MANY; i++)
                many[i] = dlock_hold_free(many[i]);
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
}

/* All that listen are asked for at once, and nobody answers. */
TEST(crowd_that_listens_is_in_nobodys_way)
{
        struct dlock_hold **many = calloc(1200, sizeof(struct dlock_hold *));
        struct wire_request request = { .type = WIRE_AWAIT };
        struct dlock_answer answer;
        uint64_t id;

        (void)held(1, 30000, 1000);
        answer = opened(30000, SESSION + 1);
        for (unsigned i = 0; i < 1200; i++, answer.session++)
                many[i] = hold_of(&answer, 1000, NULL);
        pass_ms(2000);
        for (unsigned i = 0; i < 1201; i++) {
                ck_assert_int_eq(request.type, WIRE_AWAIT);
                request = node_wait_request(0);
        }
        id = ask(DLOCK_OP_CHECK, "x");
        request = wait_request(0);
        ck_assert_int_eq(request.type, WIRE_CHECK);
        node_answer(0, &request, WIRE_NO, 5);
        ck_assert_uint_eq(wait_answer().id, id);
        for (unsigned i = 0; i < 1200; i++)
                (void)dlock_hold_free(many[i]);
        free(many);
}

/* As many requests as there may be wait for an answer, and their ids know nothing of renewals. */
TEST(hold_lives_while_the_handle_is_full)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        uint64_t first = 0, id;

        run_ms(10000);
        ck_assert_int_eq(dlock_set_timeout(dlock, 3600000), 0);
        for (unsigned i = 0; i < 1024; i++) {
                id = ask(DLOCK_OP_CHECK, "x");
                first = first ? first : id;
                ck_assert_uint_eq(id, first + i);
        }
        ck_assert_int_eq(dlock_submit(dlock, &(struct dlock_request){ .operation = DLOCK_OP_CHECK, .lock = "x" }),
                         -EAGAIN);
        renewals = 0;
        run_ms(30000);
        ck_assert_uint_ge(renewals, 9);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        ck_assert_uint_eq(told.count, 0);
}

/* The client library's holds live on while servers vanish, answer late, or cannot tell. */
#include "unit/hold_kit.h"

static void expect_never_lost(struct dlock_hold *hold)
{
        ck_assert_msg(told.lost_at == 0, "lost: %s", dlock_hold_get_reason(hold));
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
}

FIXTURE(begin, end)

/* A node vanishes without a word, at some moment between two renewals: the hold is renewed through another one. */
TEST_LOOP(hold_of_three_seconds_survives_a_server_that_vanishes, 0, 6)
{
        struct dlock_hold *hold = held(3, 3000, 500);

        run_ms(3000 + 200 * (unsigned)_i);
        moods[0] = IS_SILENT;
        run_ms(10000);
        expect_never_lost(hold);
        ck_assert_uint_eq(renewals_of[0] + renewals_of[1], renewals);
        ck_assert_uint_gt(renewals_of[1], 5);
}

/* And the next one in the list is gone as well, with all the time to stop that there may be. */
TEST_LOOP(hold_survives_two_servers_of_which_one_is_silent_and_one_is_gone, 0, 2)
{
        struct dlock_hold *hold = held(3, 3000, 969);

        moods[0] = IS_SILENT;
        if (_i == 0)
                node_stop(1);
        else
                moods[1] = IS_SILENT;
        run_ms(10000);
        expect_never_lost(hold);
        ck_assert_uint_gt(renewals_of[2], 5);
}

/* The leader's host vanishes right after a renewal, and for up to two and a half seconds nobody else can tell. The
 * deadline is at 2.97, the hold is lost at 2.67: then nobody must be waiting for the host that vanished. */
TEST_LOOP(hold_of_three_seconds_survives_a_change_of_leaders, 0, 6)
{
        struct dlock_hold *hold = held(3, 3000, 300);

        while (renewals < 3)
                run_ms(STEP_MS);
        moods[0] = IS_SILENT;
        moods[1] = moods[2] = CANNOT_TELL;
        run_ms(1500 + 200 * (unsigned)_i);
        moods[1] = moods[2] = ANSWERS;
        run_ms(5000);
        expect_never_lost(hold);
}

TEST(hold_of_three_seconds_survives_that_all_servers_start_anew)
{
        struct dlock_hold *hold = held(3, 3000, 500);

        run_ms(900);
        for (unsigned n = 0; n < 3; n++)
                node_stop(n);
        run_ms(1300);
        for (unsigned n = 0; n < 3; n++)
                node_start(n);
        run_ms(5000);
        expect_never_lost(hold);
}

/* On a busy machine it gets no processor for a while, again and again. */
TEST(hold_of_a_second_survives_an_only_node_that_answers_late)
{
        struct dlock_hold *hold = held(1, 1000, 50);

        for (int i = 0; i < 50; i++) {
                moods[0] = IS_SILENT;
                run_ms(400);
                moods[0] = ANSWERS;
                run_ms(STEP_MS);
        }
        expect_never_lost(hold);
}

/* There is no other: it is asked again after every tenth. */
TEST(only_node_is_asked_again_after_a_tenth)
{
        struct dlock_hold *hold = held(1, 9000, 1000);

        moods[0] = CANNOT_TELL;
        run_ms(7000);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_AT_RISK);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), "no leader"));
        ck_assert_uint_ge(renewals, 3);
        ck_assert_uint_ge(wait_min, 880);
        ck_assert_uint_le(wait_max, 900 + SLACK_MS);
        moods[0] = ANSWERS;
        run_ms(1000);
        ck_assert_int_eq(told.state, DLOCK_HELD);
}

/* The client library's holds: when they are renewed, at risk and lost, and what can be held. */
#include "unit/hold_kit.h"

FIXTURE(begin, end)

TEST(hold_is_renewed_after_a_third_and_lives)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        uint64_t before = dlock_hold_get_deadline(hold);

        ck_assert_uint_eq(dlock_hold_get_session(hold), SESSION);
        ck_assert_uint_le(before, clock_boottime_ms() + 8910);
        run_ms(90000);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        ck_assert_str_eq(dlock_hold_get_reason(hold), "");
        ck_assert_uint_eq(told.count, 0);
        ck_assert_uint_ge(wait_min, 2700);
        ck_assert_uint_le(wait_max, 3300 + SLACK_MS);
        ck_assert_uint_gt(wait_max - wait_min, 50);  /* jitter: not all of some 30 are alike */
        /* It counts from the last renewal, and not from its answer. */
        ck_assert_uint_ge(dlock_hold_get_deadline(hold), before + 86000);
        ck_assert_uint_le(dlock_hold_get_deadline(hold), renewed_at + 8910);
        ck_assert_uint_gt(dlock_hold_get_deadline(hold), renewed_at + 8910 - SLACK_MS);
}

/* T15 */
TEST(hold_is_listed_once_after_renewals_and_after_its_loss)
{
        struct dlock_hold *hold = held(1, 9000, 1000);

        ck_assert_ptr_null(dlock_hold_next_changed(dlock));
        run_ms(7000);
        ck_assert_ptr_eq(dlock_hold_next_changed(dlock), hold);
        ck_assert_ptr_null(dlock_hold_next_changed(dlock));
        node_stop(0);
        run_ms(9500);
        ck_assert_ptr_eq(dlock_hold_next_changed(dlock), hold);
}

/* T10 */
TEST_LOOP(hold_that_renews_often_does_so_after_a_tenth_and_keeps_its_deadline, 0, 4)
{
        static const uint32_t ttls[] = { 1200, 4000, 10000, 300000 }, intervals[] = { 400, 500, 1000, 10000 };
        struct dlock_hold *hold = held(1, ttls[_i], 100);
        uint64_t before = dlock_hold_get_deadline(hold);

        ck_assert_int_eq(dlock_hold_renew_often(hold), 0);
        ck_assert_uint_eq(dlock_hold_get_deadline(hold), before);
        run_ms(intervals[_i] * 3 / 2);
        ck_assert_uint_eq(renewals, 1);
        run_ms(intervals[_i] * 5);
        ck_assert_uint_ge(wait_min, intervals[_i] * 9 / 10);
        ck_assert_uint_le(wait_max, intervals[_i] * 11 / 10 + SLACK_MS);
        ck_assert_uint_le(dlock_hold_get_deadline(hold), renewed_at + ttls[_i] * 99 / 100);
}

/* However long it takes to stop: an answer that comes at once never leaves it at risk. */
TEST(hold_that_takes_long_to_stop_is_renewed_earlier)
{
        struct dlock_hold *hold = held(1, 9000, 2909);

        run_ms(90000);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        ck_assert_uint_eq(told.count, 0);
        ck_assert_uint_le(wait_max, 2500 + SLACK_MS);
}

TEST(hold_ends_when_a_node_says_so)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        struct wire_request request;

        pass_ms(3400);
        request = node_expect(0, WIRE_RENEW);
        ck_assert_uint_eq(request.session, SESSION);
        /* A tenth, less what it takes to be told in time. */
        ck_assert_uint_le(request.deadline_ms, 900);
        ck_assert_uint_ge(request.deadline_ms, 800);
        answer_renewal(0, &request, WIRE_NO);
        go_on(5);
        ck_assert_uint_eq(told.count, 1);
        ck_assert_int_eq(told.state, DLOCK_LOST);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_LOST);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), "0.sock: the session or lease has ended"));
        run_ms(20000);
        ck_assert_uint_eq(renewals, 0);
        ck_assert_uint_eq(told.count, 1);
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
}

/* stop_ms decides when it is at risk, or the second renewal without an answer does; and lost is always stop_ms before the deadline. */
TEST_LOOP(hold_without_an_answer_is_at_risk_and_then_lost, 0, 2)
{
        static const uint32_t stops[] = { 1000, 2500 };
        struct dlock_hold *hold = held(1, 9000, stops[_i]);
        uint64_t deadline = dlock_hold_get_deadline(hold), sent = deadline - 8910;

        node_stop(0);
        run_ms(9500);
        ck_assert_uint_eq(told.count, 2);
        ck_assert_int_eq(told.state, DLOCK_LOST);
        if (_i == 0) {
                ck_assert_uint_ge(told.risk_at, sent + 2700 + 1800);
                ck_assert_uint_le(told.risk_at, sent + 3300 + 1800 + SLACK_MS);
        } else {
                check_near(told.risk_at, deadline - 5000);
        }
        check_near(told.lost_at, deadline - stops[_i]);
        ck_assert_uint_eq(dlock_hold_get_deadline(hold), deadline);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), "0.sock"));
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
        /* For good. */
        node_start(0);
        run_ms(2000);
        ck_assert_uint_eq(told.count, 2);
        ck_assert_uint_eq(renewals, 0);
}

TEST(hold_at_risk_is_held_again_when_a_renewal_is_answered)
{
        struct dlock_hold *hold = held(1, 9000, 1000);

        node_stop(0);
        run_ms(6000);
        ck_assert_int_eq(told.state, DLOCK_AT_RISK);
        ck_assert_ptr_nonnull(strstr(dlock_hold_get_reason(hold), "no server could be reached"));
        node_start(0);
        run_ms(1000);
        ck_assert_uint_eq(told.count, 2);
        ck_assert_int_eq(told.state, DLOCK_HELD);
        ck_assert_str_eq(dlock_hold_get_reason(hold), "");
        run_ms(20000);
        ck_assert_uint_eq(told.count, 2);
}

/* The process was stopped, or the machine suspended, with the answer to the renewal on its way. */
TEST(answer_after_it_was_lost_does_not_count)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        uint64_t deadline = dlock_hold_get_deadline(hold);
        struct wire_request request;

        pass_ms(3400);
        request = node_wait_request(0);
        answer_renewal(0, &request, WIRE_YES);
        pass_ms(deadline - 1000 - clock_boottime_ms());
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_LOST);    /* before anything was processed */
        ck_assert_uint_eq(told.count, 0);
        ck_assert_int_eq(dlock_process(dlock), 0);
        ck_assert_uint_eq(told.count, 1);
        ck_assert_int_eq(told.state, DLOCK_LOST);
        ck_assert_uint_eq(dlock_hold_get_deadline(hold), deadline);
        ck_assert_str_eq(dlock_hold_get_reason(hold), "not renewed in time");
        run_ms(5000);
        ck_assert_uint_eq(told.count, 1);
        ck_assert_uint_eq(renewals, 0);
}

TEST(answer_before_it_is_lost_counts_although_nobody_looked)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        uint64_t deadline = dlock_hold_get_deadline(hold);
        struct wire_request request;

        pass_ms(3400);
        request = node_wait_request(0);
        answer_renewal(0, &request, WIRE_YES);
        pass_ms(deadline - 1500 - clock_boottime_ms());
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_AT_RISK);
        go_on(5);
        ck_assert_uint_gt(dlock_hold_get_deadline(hold), deadline + 2000);
        run_ms(20000);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
}

TEST(timeout_of_an_event_loop_has_the_next_renewal_in_it)
{
        struct dlock_hold *hold = held(1, 1000, 100);

        ck_assert_int_gt(dlock_get_timeout(dlock), 0);
        ck_assert_int_le(dlock_get_timeout(dlock), 366);
        pass_ms(366);
        ck_assert_int_eq(dlock_get_timeout(dlock), 0);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_RENEW);
        ck_assert_int_gt(dlock_get_timeout(dlock), 0);
        holds[0] = dlock_hold_free(hold);
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
        /* A long one lets nobody sleep for so long that a suspended machine would go unnoticed. */
        tear_down();
        begin();
        (void)held(1, 3600000, 1000);
        ck_assert_int_gt(dlock_get_timeout(dlock), 0);
        ck_assert_int_le(dlock_get_timeout(dlock), 1000);
}

TEST(hold_without_its_handle_is_lost)
{
        struct dlock_hold *hold = held(1, 9000, 1000);

        pass_ms(3400);
        (void)node_wait_request(0);
        dlock = dlock_free(dlock);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_LOST);
        ck_assert_str_eq(dlock_hold_get_reason(hold), "this process does not renew it");
}

static struct dlock_answer kept;

static void open_another(struct dlock_hold *hold, enum dlock_hold_state state, void *userdata)
{
        (void)hold;
        ck_assert_ptr_eq(userdata, &kept);
        ck_assert_int_eq(state, DLOCK_LOST);
        (void)submit((struct dlock_request){ .operation = DLOCK_OP_RELEASE, .lock = "x", .token = 9 });
        holds[1] = hold_of(&kept, 1000, &told);
}

TEST(handler_may_ask_and_hold)
{
        struct wire_request request;

        greeted_handle();
        kept = opened(9000, SESSION);
        ck_assert_int_eq(dlock_hold_new(&holds[0], dlock, &kept, 1000, open_another, &kept), 0);
        kept = opened(9000, SESSION + 1);
        pass_ms(3400);
        request = wait_request(0);
        answer_renewal(0, &request, WIRE_NO);
        request = wait_request(0);
        while (request.type == WIRE_RENEW) {
                ck_assert_uint_eq(request.session, SESSION + 1);     /* due already */
                answer_renewal(0, &request, WIRE_YES);
                request = wait_request(0);
        }
        ck_assert_int_eq(request.type, WIRE_RELEASE);
        ck_assert_ptr_nonnull(holds[1]);
        ck_assert_int_eq(dlock_hold_get_state(holds[1]), DLOCK_HELD);
}

/* It renews, and answers nothing else. */
static void serve_first(void)
{
        serve(0);
}

TEST(blocking_call_does_not_starve_a_hold)
{
        struct dlock_hold *hold;
        struct dlock_answer answer;

        clock_stopped = false;
        hold = held(1, 2000, 100);
        while_blocked = serve_first;
        ck_assert_int_eq(dlock_set_timeout(dlock, 2500), 0);
        ck_assert_int_eq(dlock_check(dlock, "x", &answer), 0);
        ck_assert_int_eq(answer.outcome, DLOCK_UNKNOWN);
        ck_assert_uint_ge(renewals, 3);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        ck_assert_uint_eq(told.lost_at, 0);
}

static int look_in_a_child(struct dlock_hold *hold, const struct dlock_answer *answer)
{
        struct dlock_hold *another;

        if (dlock_hold_get_state(hold) != DLOCK_LOST || !*dlock_hold_get_reason(hold) || dlock_hold_get_session(hold) != SESSION)
                return 1;
        if (dlock_hold_new(&another, dlock, answer, 1000, NULL, NULL) != -ECHILD)
                return 2;
        if (dlock_process(dlock) != -ECHILD || dlock_hold_free(hold) || dlock_free(dlock))
                return 3;
        return 0;
}

TEST(hold_is_dead_in_a_child)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        struct dlock_answer answer = opened(9000, SESSION + 1);
        struct wire_request request;
        pid_t child;

        pass_ms(3400);
        request = node_wait_request(0);
        child = fork();
        if (child == 0)
                _exit(look_in_a_child(hold, &answer));
        expect_success(child);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        answer_renewal(0, &request, WIRE_YES);
        run_ms(20000);
        ck_assert_int_eq(dlock_hold_get_state(hold), DLOCK_HELD);
        ck_assert_uint_eq(told.count, 0);
}

TEST(only_what_lives_can_be_held)
{
        struct dlock_answer good, bad;
        struct dlock_hold *hold = NULL;
        static const uint32_t ttls[] = { 0, DLOCK_TTL_MIN - 1, DLOCK_TTL_MAX + 1, UINT32_MAX };

        greeted_handle();
        good = opened(9000, SESSION);
        ck_assert_uint_eq(good.ttl_ms, 9000);
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &good, 2910, NULL, NULL), -EINVAL);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "expected at most 2909 ms for a time to live of 9000 ms"));
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &good, UINT32_MAX, NULL, NULL), -EINVAL);
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, NULL, 0, NULL, NULL), -EINVAL);
        for (size_t i = 0; i < ARRAY_SIZE(ttls); i++) {
                bad = good;
                bad.ttl_ms = ttls[i];
                ck_assert_int_eq(dlock_hold_new(&hold, dlock, &bad, 0, NULL, NULL), -EINVAL);
        }
        bad = good;
        bad.outcome = DLOCK_UNKNOWN;
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &bad, 0, NULL, NULL), -EINVAL);
        bad = good;
        bad.session = 0;
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &bad, 0, NULL, NULL), -EINVAL);
        bad = good;
        bad.deadline_ms = 0;
        ck_assert_int_eq(dlock_hold_new(&hold, dlock, &bad, 0, NULL, NULL), -EINVAL);
        ck_assert_ptr_nonnull(strstr(dlock_get_error(dlock), "invalid answer"));
        ck_assert_ptr_null(hold);
        ck_assert_ptr_null(dlock_hold_free(NULL));
        ck_assert_int_eq(dlock_get_timeout(dlock), -1);
}

TEST(answer_that_was_kept_for_too_long_is_lost_at_once)
{
        struct dlock_answer answer;

        greeted_handle();
        answer = opened(9000, SESSION);
        pass_ms(8000);
        holds[0] = hold_of(&answer, 1000, &told);
        ck_assert_int_eq(dlock_hold_get_state(holds[0]), DLOCK_LOST);
        ck_assert_uint_eq(told.count, 0);
        ck_assert_int_eq(dlock_get_timeout(dlock), 0);
        run_ms(100);
        ck_assert_uint_eq(told.count, 1);
        ck_assert_uint_eq(renewals, 0);
}

/* Sessions of two clusters may have the same number. */
TEST(lease_is_not_renewed_in_another_cluster)
{
        char problem[STATE_ERROR_BYTES];

        (void)held(1, 10000, 1000);
        moods[0] = IS_SILENT;
        ck_assert_int_eq(state_forget(STATE_CLUSTER, problem), 0);
        node_hang_up(0);
        for (int i = 0; i < 3; i++) {
                run_ms(2000);
                ck_assert(id128_equal(node_wait_hello(0).cluster, cluster));
                node_refuse(0, WIRE_REFUSAL_CLUSTER);
                node_hang_up(0);
        }
        run_ms(10000);
        ck_assert_int_eq(told.state, DLOCK_LOST);
}

TEST(bind_reaches_the_node_without_another_call)
{
        struct dlock_hold *hold = held(1, 9000, 1000);
        char byte;

        ck_assert_int_eq(recv(nodes[0].fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT), -1);
        ck_assert_int_eq(dlock_hold_bind(hold), 0);
        ck_assert_int_eq(recv(nodes[0].fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT), 1);
        ck_assert(node_expect(0, WIRE_AWAIT).bound);
}

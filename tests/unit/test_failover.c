/* The client library with nodes that are gone, busy, silent, or of another cluster. */
#include "libdlock/state.h"
#include "unit/fake_node.h"

/* --- servers that are not there, or cannot --- */

FIXTURE(set_up, tear_down)

TEST(nobody_there_is_unreachable_within_seconds)
{
        struct dlock_answer answer;

        make_handle(3);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)ask(DLOCK_OP_CHECK, "x");
        for (int i = 0; i < 2; i++) {
                answer = expect_reason(DLOCK_UNREACHABLE, "2.sock: No such file");
                ck_assert_str_eq(answer.server, "");
        }
}

TEST(server_that_is_just_starting_is_waited_for)
{
        struct wire_request request;

        make_handle(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        go_on(300);
        node_start(0);
        request = node_is_asked(0);
        (void)answered_by(0, &request, WIRE_YES, 4);
}

TEST(client_gets_a_place_in_a_full_backlog_that_is_free_for_a_moment)
{
        struct sockaddr_un address = { .sun_family = AF_UNIX };
        _cleanup_close_ int flood = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

        node_start(0);
        node_path(0, address.sun_path);
        ck_assert_int_eq(listen(nodes[0].listener, 0), 0);
        ck_assert_int_eq(connect(flood, (struct sockaddr *)&address, sizeof(address)), 0);
        make_handle(1);
        (void)ask(DLOCK_OP_CHECK, "x");
        go_on(250);
        ck_assert_int_eq(close(accept(nodes[0].listener, NULL, NULL)), 0);
        go_on(3);
        nodes[0].fd = accept4(nodes[0].listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        ck_assert_int_ge(nodes[0].fd, 0);
}

TEST(what_was_sent_is_never_called_unreachable)
{
        struct dlock_answer answer;

        start_nodes_and_handle(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)ask(DLOCK_OP_CHECK, "x");
        (void)node_is_asked(0);
        (void)node_wait_request(0);
        node_stop(0);
        /* A read that nobody answered has not happened; a change may have. */
        answer = expect_answer(DLOCK_UNREACHABLE);
        ck_assert_int_eq(answer.operation, DLOCK_OP_CHECK);
        pass_s(11);
        answer = expect_answer(DLOCK_UNKNOWN);
        ck_assert_int_eq(answer.operation, DLOCK_OP_PREEMPT);
}

TEST_LOOP(node_that_is_busy_or_stops_or_says_no_welcome_is_left_for_the_next, 0, 3)
{
        start_nodes_and_handle(2);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)node_wait_hello(0);
        if (_i < 2)
                node_refuse(0, _i == 0 ? WIRE_REFUSAL_BUSY : WIRE_REFUSAL_STOPPING);
        else
                pass_s(2);
        ck_assert_int_eq(node_is_asked(1).type, WIRE_PREEMPT);
}

TEST(node_that_cannot_tell_is_left_for_the_next)
{
        struct wire_request first = first_request(2, DLOCK_OP_PREEMPT), again;
        struct dlock_answer answer;

        /* It does not get all the time there is. */
        ck_assert_uint_le(first.deadline_ms, DLOCK_TIMEOUT_DEFAULT / 2);
        node_answer(0, &first, WIRE_UNKNOWN, 0);
        again = node_wait_copy(1, &first);
        ck_assert_uint_eq(again.seq, 1);
        /* The last one's word is final. */
        ck_assert_uint_gt(again.deadline_ms, DLOCK_TIMEOUT_DEFAULT / 2);
        answer = answered_by(1, &again, WIRE_UNKNOWN, 0);
        ck_assert_str_eq(answer.reason, "because");
}

TEST(reason_of_the_node_that_could_not_tell_outlives_the_silence_of_the_next)
{
        struct wire_request request = first_request(2, DLOCK_OP_PREEMPT);
        struct dlock_answer answer;

        node_answer(0, &request, WIRE_UNKNOWN, 0);
        (void)node_is_asked(1);
        pass_s(11);
        answer = expect_reason(DLOCK_UNKNOWN, "1.sock in time: it may have happened or not; ");
        ck_assert_ptr_nonnull(strstr(answer.reason, "0.sock: because"));
}

TEST_LOOP(node_that_could_not_tell_and_is_silent_later_is_named_once, 0, 2)
{
        struct wire_request request;
        struct dlock_answer answer;

        node_start(0);
        make_handle(2);                      /* the other one is not there */
        (void)ask(_i == 0 ? DLOCK_OP_PREEMPT : DLOCK_OP_CHECK, "x");
        request = node_is_asked(0);
        node_answer(0, &request, WIRE_UNKNOWN, 0);
        node_hang_up(0);
        (void)node_is_asked(0);
        pass_s(11);
        answer = expect_answer(DLOCK_UNKNOWN);
        ck_assert_ptr_nonnull(strstr(answer.reason, _i == 0 ? "0.sock: because: it may have happened or not" : "0.sock: because"));
        ck_assert_ptr_null(strstr(strstr(answer.reason, "0.sock") + 1, "0.sock"));
}

TEST_LOOP(slow_node_is_asked_how_it_is_and_left_only_if_it_does_not_say, 0, 2)
{
        struct wire_request first, ping;
        struct wire_state state = { .node = "n", .role = "follower", .version = "1" };

        start_nodes_and_handle(2);
        ck_assert_int_eq(dlock_set_timeout(dlock, 60000), 0);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        first = node_is_asked(0);
        for (int i = 0; i < 5; i++) {
                pass_s(3);
                ping = node_expect(0, WIRE_STATUS);
                if (_i == 1) {
                        pass_s(3);
                        (void)node_wait_copy(1, &first);
                        return;
                }
                node_say_state(ping.tag, state);
                go_on(10);
        }
        (void)answered_by(0, &first, WIRE_YES, 8);
}

/* A request that nobody saw may still be sent after a minute. */
TEST_LOOP(only_server_gets_all_the_time_to_say_hello, 0, 2)
{
        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_set_timeout(dlock, _i ? 3600000 : 60000), 0);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)node_wait_hello(0);
        pass_s(_i ? 90 : 50);
        go_on(20);
        node_welcome(0, cluster, NULL);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_PREEMPT);
}

TEST_LOOP(idle_connection_that_ended_is_replaced_unnoticed, 0, 2)
{
        struct wire_request request = first_request(1, DLOCK_OP_CHECK);

        (void)answered_by(0, &request, WIRE_NO, 4);
        if (_i == 0) {
                node_refuse(0, WIRE_REFUSAL_STOPPING);
                go_on(10);
        }
        node_hang_up(0);
        pass_s(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        request = node_is_asked(0);
        ck_assert_int_eq(request.type, WIRE_PREEMPT);
        (void)answered_by(0, &request, WIRE_YES, 4);
}

/* --- what the client has seen --- */

static uint64_t min_index_of_check(uint64_t answered)
{
        struct wire_request request;

        request = node_gets_plain(DLOCK_OP_CHECK, "x");
        (void)answered_by(0, &request, WIRE_YES, answered);
        return request.min_index;
}

TEST(reads_name_the_highest_index_that_was_seen)
{
        struct wire_request request;

        greeted_handle();
        ck_assert_uint_eq(min_index_of_check(5), 0);
        request = node_gets_plain(DLOCK_OP_PREEMPT, "x");
        (void)answered_by(0, &request, WIRE_YES, 9);
        ck_assert_uint_eq(min_index_of_check(40), 9);
        ck_assert_uint_eq(min_index_of_check(39), 40);
        ck_assert_uint_eq(min_index_of_check(41), 40);
        ck_assert_uint_eq(min_index_of_check(50), 41);
}

/* --- the cluster --- */

TEST(first_cluster_is_pinned_and_another_is_refused)
{
        struct dlock_answer answer;
        struct wire_request request;
        struct wire_hello hello;
        char text[ID128_TEXT_BYTES], kept[ID128_TEXT_BYTES];

        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_get_cluster(dlock, kept, sizeof(kept)), -ENOENT);
        (void)ask(DLOCK_OP_CHECK, "x");
        request = node_is_asked(0);
        (void)answered_by(0, &request, WIRE_NO, 30);
        ck_assert_int_eq(dlock_get_cluster(dlock, kept, sizeof(kept)), 0);
        ck_assert_str_eq(kept, id128_format(cluster, text));
        /* Another program of this user, and a node of another cluster. */
        dlock = dlock_free(dlock);
        node_hang_up(0);
        make_handle(1);
        (void)ask(DLOCK_OP_CHECK, "x");
        hello = node_wait_hello(0);
        ck_assert(id128_equal(hello.cluster, cluster));
        node_welcome(0, id128_random(), NULL);
        node_hang_up(0);
        for (int i = 0; i < 200 && dlock_next(dlock, &answer) == 0; i++) {
                struct wire_frame frame;

                /* It tries again for a second, and is never asked about the lock. */
                ck_assert_int_eq(dlock_process(dlock), 0);
                if (node_hears(0, &frame)) {
                        ck_assert_uint_eq(frame.type, WIRE_HELLO);
                        node_refuse(0, WIRE_REFUSAL_CLUSTER);
                        node_hang_up(0);
                }
                (void)poll(NULL, 0, 10);
        }
        ck_assert_int_eq(answer.outcome, DLOCK_UNREACHABLE);
        ck_assert_ptr_nonnull(strstr(answer.reason, text));
        ck_assert_ptr_nonnull(strstr(answer.reason, "forget-cluster"));
        ck_assert_int_eq(dlock_forget_cluster(dlock), 0);
        ck_assert_int_eq(dlock_get_cluster(dlock, kept, sizeof(kept)), -ENOENT);
        (void)ask(DLOCK_OP_CHECK, "x");
        node_hang_up(0);
        hello = node_wait_hello(0);
        ck_assert(id128_is_null(hello.cluster));
        cluster = id128_random();
        node_welcome(0, cluster, NULL);
        ck_assert_uint_eq(node_wait_request(0).min_index, 0);
        ck_assert_int_eq(dlock_get_cluster(dlock, kept, sizeof(kept)), 0);
        ck_assert_str_eq(kept, id128_format(cluster, text));
}

/* As a service does that waits for a lock while an operator restores the cluster. */
TEST(cluster_that_another_program_has_forgotten_is_forgotten_at_the_next_refusal)
{
        struct wire_request request;
        char problem[STATE_ERROR_BYTES];

        request = first_request(1, DLOCK_OP_CHECK);
        (void)answered_by(0, &request, WIRE_NO, 30);
        ck_assert_int_eq(state_forget(STATE_CLUSTER, problem), 0);
        /* The old cluster is believed for as long as no node says otherwise. */
        node_hang_up(0);
        go_on(5);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        ck_assert(id128_equal(node_wait_hello(0).cluster, cluster));
        cluster = id128_random();
        node_refuse(0, WIRE_REFUSAL_CLUSTER);
        node_hang_up(0);
        ck_assert(id128_is_null(node_wait_hello(0).cluster));
        node_welcome(0, cluster, NULL);
        request = node_wait_request(0);
        ck_assert_uint_eq(request.min_index, 0);
        (void)answered_by(0, &request, WIRE_YES, 4);
}

TEST(request_ids_begin_anew_in_another_cluster)
{
        struct wire_request request = first_request(1, DLOCK_OP_PREEMPT);

        (void)answered_by(0, &request, WIRE_YES, 30);
        ck_assert_int_eq(dlock_forget_cluster(dlock), 0);
        node_hang_up(0);
        cluster = id128_random();
        (void)ask(DLOCK_OP_PREEMPT, "y");
        ck_assert_uint_eq(node_is_asked(0).seq, 1);
}

TEST(node_without_a_cluster_is_asked_for_status_only_once_a_cluster_is_known)
{
        struct wire_request request = first_request(1, DLOCK_OP_CHECK);
        struct wire_frame frame;

        (void)answered_by(0, &request, WIRE_NO, 30);
        /* The node comes back with an emptied disk. */
        node_hang_up(0);
        go_on(5);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)ask(DLOCK_OP_STATUS, NULL);
        (void)node_wait_hello(0);
        node_welcome(0, (struct id128){ 0 }, NULL);
        frame = node_wait(0);
        ck_assert_uint_eq(frame.type, WIRE_STATUS);
        go_on(20);
        ck_assert(!node_hears(0, &frame));
        /* Some time later it is a member. */
        node_hang_up(0);
        ck_assert_int_eq(node_is_asked(0).type, WIRE_STATUS);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_PREEMPT);
}

TEST(a_node_that_is_no_member_is_asked_only_after_all_others_have_failed)
{
        struct wire_welcome removed = {
                .version = WIRE_VERSION_MIN, .cluster = cluster, .node = "node", .is_removed = true
        };
        struct bytes out = { 0 };

        /* A timeout would lead to the next node, too. */
        stop_clock();
        start_nodes_and_handle(3);
        (void)ask(DLOCK_OP_STATUS, NULL);
        (void)node_wait_hello(0);
        node_welcome(0, (struct id128){ 0 }, NULL);
        (void)node_wait_hello(1);
        wire_write_welcome(&out, &removed);
        node_say(1, &out);
        (void)node_wait_hello(2);
        node_stop(2);
        node_hang_up(0);
        (void)node_wait_hello(0);
        node_welcome(0, (struct id128){ 0 }, NULL);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_STATUS);
}

TEST(node_without_a_cluster_is_good_enough_for_a_newcomer)
{
        start_nodes_and_handle(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)node_wait_hello(0);
        node_welcome(0, (struct id128){ 0 }, NULL);
        ck_assert_int_eq(node_wait_request(0).type, WIRE_PREEMPT);
}

TEST(id_is_assigned_when_it_is_wanted)
{
        struct wire_request request;
        struct wire_hello hello;

        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_set_client(dlock, ""), 0);
        ck_assert_ptr_null(dlock_get_client(dlock));
        /* A read needs none. */
        (void)ask(DLOCK_OP_CHECK, "x");
        hello = node_wait_hello(0);
        ck_assert(!hello.assign);
        node_welcome(0, cluster, NULL);
        request = node_wait_request(0);
        (void)answered_by(0, &request, WIRE_NO, 3);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        go_on(5);
        node_hang_up(0);
        hello = node_wait_hello(0);
        ck_assert(hello.assign);
        ck_assert_uint_eq(hello.client.size, 0);
        node_welcome(0, cluster, "assigned-7");
        request = node_wait_request(0);
        ck_assert_str_eq(request.client.text, "assigned-7");
        ck_assert_str_eq(dlock_get_client(dlock), "assigned-7");
        /* And kept for the handle's life. */
        node_hang_up(0);
        hello = node_wait_hello(0);
        ck_assert(!hello.assign);
        ck_assert_str_eq(hello.client.text, "assigned-7");
}

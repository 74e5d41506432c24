/* The client library where it is treated badly: by nodes that talk nonsense, by
 * fork(2), by connections that break. And pages, which nodes could make endless. */
#include <signal.h>
#include <sys/mman.h>

#include "unit/fake_node.h"

static struct wire_request greeted_request(enum dlock_operation operation)
{
        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_set_timeout(dlock, 3000), 0);
        (void)ask(operation, operation == DLOCK_OP_STATUS ? NULL : "x");
        return node_is_asked(0);
}

/* --- pages --- */

static void say_rows(const struct wire_request *request, struct wire_page page)
{
        static struct wire_row rows[DLOCK_PAGE_MAX];

        for (unsigned i = 0; i < page.count; i++) {
                char text[16];

                rows[i] = (struct wire_row){ .holders = 1, .token = 7, .held_ms = 8, .since_wall_ms = 9 };
                ck_assert(lock_name_set(&rows[i].lock, text, (size_t)snprintf(text, sizeof(text), "lock-%u", i)));
        }
        node_say_rows(request, page, rows);
}

FIXTURE(set_up, tear_down)

TEST(whole_pages_of_rows_are_handed_out)
{
        struct wire_request request = greeted_request(DLOCK_OP_LIST);
        struct dlock_answer answer;

        ck_assert_uint_eq(request.limit, DLOCK_PAGE_MAX);
        say_rows(&request, (struct wire_page){ .count = DLOCK_PAGE_MAX });
        answer = wait_answer();
        ck_assert_uint_eq(answer.count, DLOCK_PAGE_MAX);
        ck_assert_str_eq(answer.rows[999].lock, "lock-999");
}

/* --- nodes that talk nonsense --- */

/* What the node just said made the client leave, and ask again. */
static void expect_left(void)
{
        char nothing;

        for (int i = 0; i < PATIENCE_MS; i++) {
                ck_assert_int_eq(dlock_process(dlock), 0);
                if (recv(nodes[0].fd, &nothing, 1, MSG_DONTWAIT) == 0)
                        break;
                (void)poll(NULL, 0, 1);
        }
        node_hang_up(0);
        (void)node_is_asked(0);
}

static const struct {
        struct dlock_request request;
        struct wire_page page;
} wrong_rows[] = {
        { { .operation = DLOCK_OP_LIST, .lock = "x" }, { .more = true } },
        { { .operation = DLOCK_OP_LIST, .limit = 3 }, { .count = 4 } },
        { { .operation = DLOCK_OP_CHECK, .lock = "x" }, { .count = 1 } },
        { { .operation = DLOCK_OP_HISTORY, .lock = "x" }, { .count = 1 } },
        { { .operation = DLOCK_OP_STATUS }, { .count = 1 } },
};

TEST_LOOP(rows_that_were_not_asked_for_are_not_believed, 0, ARRAY_SIZE(wrong_rows))
{
        struct wire_request request;

        greeted_handle();
        request = node_gets(wrong_rows[_i].request);
        say_rows(&request, wrong_rows[_i].page);
        expect_left();
}

/* A frame that is too long is known by its length. */
TEST_LOOP(frame_that_is_too_long_or_of_another_type_is_not_believed, 0, 4)
{
        struct wire_request request = greeted_request(_i == 3 ? DLOCK_OP_LIST : DLOCK_OP_CHECK);
        struct bytes out = { 0 };

        if (_i < 2)
                bytes_put_u32(&out, _i == 0 ? LIMIT_CLIENT_PAGE_BYTES : UINT32_MAX);
        else if (_i == 2)
                wire_write_request(&out, &request);
        else
                wire_write_result(&out, &(struct wire_result){ .tag = request.tag, .outcome = WIRE_YES, .token = 4 });
        node_say(0, &out);
        expect_left();
}

TEST(welcome_that_never_comes_right_is_unreachable)
{
        struct wire_frame frame;
        struct dlock_answer answer;
        struct bytes out = { 0 };

        start_nodes_and_handle(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        for (int i = 0; i < PATIENCE_MS; i++) {
                ck_assert_int_eq(dlock_process(dlock), 0);
                if (dlock_next(dlock, &answer) == 1)
                        break;
                if (node_hears(0, &frame)) {
                        ck_assert_uint_eq(frame.type, WIRE_HELLO);
                        bytes_put(&out, "HTTP/1.1 400 Bad Request\r\n\r\n", 28);
                        node_say(0, &out);
                        node_hang_up(0);
                }
                (void)poll(NULL, 0, 1);
        }
        ck_assert_int_eq(answer.outcome, DLOCK_UNREACHABLE);
        ck_assert_ptr_nonnull(strstr(answer.reason, "does not speak the dlock protocol"));
}

/* A stream of good answers with some bytes changed: whatever comes of it, the client
 * stays within its memory (a sanitizer looks) and goes on. */
TEST_LOOP(damaged_answers_do_no_harm, 0, 4)
{
        struct dlock_request list = { .operation = DLOCK_OP_LIST };
        unsigned seed = 1 + (unsigned)_i;

        start_nodes_and_handle(1);
        ck_assert_int_eq(dlock_set_timeout(dlock, 3600000), 0);
        for (int i = 0; i < 200; i++) {
                struct wire_page page = { .outcome = WIRE_YES, .count = 2 };
                struct wire_result result = { .outcome = WIRE_NO };
                struct wire_row row = { .lock = NAME("name"), .owner = NAME("owner"), .principal = NAME("uid:1"),
                                        .holders = 1, .token = 1 };
                struct bytes out = { 0 };
                struct dlock_answer answer;
                struct wire_frame frame;
                size_t start;

                if (dlock_submit(dlock, &list) < 0)
                        break;
                (void)ask(DLOCK_OP_CHECK, "x");
                for (int j = 0; j < 20; j++) {
                        ck_assert_int_eq(dlock_process(dlock), 0);
                        while (dlock_next(dlock, &answer) == 1)
                                ;
                        if (!node_hears(0, &frame))
                                continue;
                        bytes_clear(&out);
                        page.tag = result.tag = frame.tag;
                        if (frame.type == WIRE_HELLO) {
                                node_welcome(0, cluster, NULL);
                                continue;
                        }
                        if (frame.type == WIRE_LIST) {
                                start = wire_write_page_begin(&out, WIRE_ROWS, &page);
                                wire_write_row(&out, &row);
                                wire_write_row(&out, &row);
                                wire_write_page_end(&out, start);
                        } else {
                                wire_write_result(&out, &result);
                        }
                        for (unsigned k = (unsigned)rand_r(&seed) % 3; k > 0; k--)
                                out.data[(unsigned)rand_r(&seed) % out.size] ^= (uint8_t)(1u << (unsigned)rand_r(&seed) % 8);
                        (void)!send(nodes[0].fd, out.data, out.size, MSG_NOSIGNAL);
                }
                bytes_done(&out);
                node_hang_up(0);
                pass_s(1);
        }
}

/* --- the process around --- */

TEST(broken_connection_raises_no_signal)
{
        struct wire_request request = greeted_request(DLOCK_OP_CHECK);

        ck_assert_ptr_ne(signal(SIGPIPE, SIG_DFL), SIG_ERR);
        (void)answered_by(0, &request, WIRE_NO, 3);
        node_stop(0);
        for (int i = 0; i < 20; i++)
                (void)ask(DLOCK_OP_PREEMPT, "x");
        for (int i = 0; i < 20; i++)
                ck_assert_int_ne(wait_answer().outcome, DLOCK_YES);
}

/* Not every kernel can empty a page: some are built without madvise(2), and sandboxes know little of it. */
static bool pages_stay;

int madvise(void *page, size_t size, int advice)
{
        if (pages_stay) {
                errno = EINVAL;
                return -1;
        }
        return (int)syscall(SYS_madvise, page, size, advice);
}

TEST_LOOP(child_of_fork_is_told_and_disturbs_nobody, 0, 4)
{
        struct wire_request request;
        pid_t child;

        pages_stay = _i % 2 == 1;
        request = greeted_request(DLOCK_OP_PREEMPT);
        child = fork();
        if (child == 0) {
                struct dlock_answer answer;
                char text[64];
                struct dlock *own = NULL;
                /* Also when the child has a handle of its own. */
                bool made = _i < 2 || (dlock_new(&own, "127.0.0.1:1", NULL, 0) == 0 && dlock_process(own) == 0);
                bool told = made && dlock_process(dlock) == -ECHILD && dlock_next(dlock, &answer) == -ECHILD && dlock_check(dlock, "x", &answer) == -ECHILD &&
                            dlock_get_fd(dlock) == -ECHILD && dlock_get_timeout(dlock) == -ECHILD && dlock_set_client(dlock, "y") == -ECHILD &&
                            dlock_submit(dlock, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }) == -ECHILD &&
                            dlock_set_timeout(dlock, 5) == -ECHILD && dlock_get_cluster(dlock, text, sizeof(text)) == -ECHILD &&
                            dlock_forget_cluster(dlock) == -ECHILD && dlock_get_events(dlock) == -ECHILD && strstr(dlock_get_error(dlock), "fork");

                own = dlock_free(own);
                dlock = dlock_free(dlock);
                _exit(told ? 0 : 1);
        }
        expect_success(child);
        /* The parent's descriptor still wakes it. */
        node_answer(0, &request, WIRE_YES, 3);
        ck_assert_int_eq(poll(&(struct pollfd){ .fd = dlock_get_fd(dlock), .events = (short)dlock_get_events(dlock) }, 1, 5000), 1);
        (void)expect_answer(DLOCK_YES);
}

TEST(descriptor_wakes_for_all_that_there_is_to_do)
{
        struct wire_request request;
        struct dlock_answer answer;
        bool answered = false;
        int fd, wakes = 0;

        start_nodes_and_handle(1);
        fd = dlock_get_fd(dlock);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        ck_assert_int_eq(dlock_get_timeout(dlock), 0);
        /* As an event loop would: nothing is called but what fd and timeout ask for. */
        for (int i = 0; i < PATIENCE_MS && !answered; i++) {
                int timeout = dlock_get_timeout(dlock);

                if (timeout == 0 || poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 1) > 0) {
                        wakes++;
                        ck_assert_int_eq(dlock_process(dlock), 0);
                        answered = dlock_next(dlock, &answer) == 1;
                }
                if (!answered && node_hears_request(0, &request))
                        node_answer(0, &request, WIRE_YES, 2);
        }
        ck_assert(answered);
        ck_assert_int_le(wakes, 5);
        ck_assert_int_eq(dlock_get_fd(dlock), fd);
        ck_assert_int_eq(poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0), 0);
}

/* Hello, then one result for everything. */
static void serve(void)
{
        struct wire_request request;

        while (node_hears_request(0, &request))
                node_answer(0, &request, request.type == WIRE_PREEMPT ? WIRE_YES : WIRE_NO, 7);
}

TEST(blocking_calls_return_with_their_own_answer)
{
        struct dlock_answer answer;
        uint64_t other;

        node_start(0);
        while_blocked = serve;
        make_handle(1);
        other = ask(DLOCK_OP_CHECK, "other");
        ck_assert_int_eq(dlock_preempt(dlock, "a", &answer), 0);
        ck_assert_int_eq(answer.outcome, DLOCK_YES);
        ck_assert_uint_eq(answer.token, 7);
        ck_assert_str_eq(answer.lock, "a");
        ck_assert_int_eq(dlock_release(dlock, "b", &answer), 0);
        ck_assert_int_eq(answer.outcome, DLOCK_NO);
        ck_assert_int_eq(dlock_check(dlock, "c", NULL), 0);
        /* The other answer waited for who asked. */
        ck_assert_int_eq(dlock_next(dlock, &answer), 1);
        ck_assert_uint_eq(answer.id, other);
        ck_assert_int_eq(dlock_next(dlock, &answer), 0);
}

TEST_LOOP(handle_may_be_freed_at_any_moment, 0, 4)
{
        struct wire_request request;

        start_nodes_and_handle(1);
        (void)ask(DLOCK_OP_PREEMPT, "x");
        (void)ask(DLOCK_OP_PREEMPT, "y");
        if (_i == 0)
                return;
        request = node_is_asked(0);
        if (_i == 1)
                return;
        node_answer(0, &request, WIRE_YES, 2);
        go_on(0);
        (void)poll(NULL, 0, 10);
        ck_assert_int_eq(dlock_process(dlock), 0);
        if (_i == 2)
                return;
        (void)wait_answer();
        ck_assert_ptr_null(dlock_free(NULL));
}

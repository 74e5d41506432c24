/* The loop: the order of a round. */
#include <check.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "net/loop.h"
#include "unit/suite.h"

static struct loop *loop;
static struct loop_source *timer, *turn, *sources[4];
static int pipes[2][2]; /* they stay readable */
static char called[16];

/* context: a letter. */
static void note(void *context, uint32_t events)
{
        (void)events;
        ck_assert_uint_lt(strlen(called), sizeof(called) - 1);
        called[strlen(called)] = *(const char *)context;
}

static void want_turn(void *context, uint32_t events)
{
        note(context, events);
        loop_want_turn(turn);
}

static void end(void *context, uint32_t events)
{
        note(context, events);
        loop_exit(loop, 0);
}

static void end_at_second_call(void *context, uint32_t events)
{
        if (strchr(called, *(const char *)context))
                loop_exit(loop, 0);
        want_turn(context, events);
}

static void begin(loop_handler on_turn)
{
        memset(called, 0, sizeof(called));
        ck_assert_int_eq(loop_new(&loop), 0);
        ck_assert_int_eq(loop_add_turn(loop, on_turn, "T", &turn), 0);
        for (size_t i = 0; i < 2; i++) {
                ck_assert_int_eq(pipe(pipes[i]), 0);
                ck_assert_int_eq(write(pipes[i][1], "x", 1), 1);
        }
}

static void run_and_expect(const char *expected)
{
        ck_assert_int_eq(loop_run(loop), 0);
        ck_assert_str_eq(called, expected);
        for (size_t i = 0; i < 4; i++) {
                sources[i] = loop_source_free(sources[i]);
                (void)close(pipes[i / 2][i % 2]);
        }
        loop_source_free(turn);
        loop_free(loop);
}

TEST(a_round_has_descriptors_then_timers_then_the_turn_and_none_starves_another)
{
        begin(end_at_second_call);
        ck_assert_int_eq(loop_add_timer(loop, note, "t", &sources[0]), 0);
        loop_timer_set(sources[0], clock_monotonic_ms());
        for (size_t i = 0; i < 2; i++)
                ck_assert_int_eq(loop_add_io(loop, pipes[i][0], EPOLLIN, want_turn, "d", &sources[1 + i]), 0);
        run_and_expect("ddtTddT");
}

TEST(timers_fire_in_the_order_of_their_last_setting)
{
        uint64_t now = clock_monotonic_ms();

        begin(end);
        ck_assert_int_eq(loop_add_timer(loop, end, "c", &sources[0]), 0);
        ck_assert_int_eq(loop_add_timer(loop, note, "a", &sources[1]), 0);
        ck_assert_int_eq(loop_add_timer(loop, note, "b", &sources[2]), 0);
        ck_assert_int_eq(loop_add_timer(loop, note, "-", &sources[3]), 0);
        loop_timer_set(sources[0], now);
        loop_timer_set(sources[1], now + 1);
        loop_timer_set(sources[2], now + 2);
        loop_timer_set(sources[3], UINT64_MAX);
        loop_timer_set(sources[0], now + 5);
        run_and_expect("abc");
        ck_assert_uint_ge(clock_monotonic_ms(), now + 5);
}

static void free_both(void *context, uint32_t events)
{
        want_turn(context, events);
        for (size_t i = 0; i < 2; i++)
                sources[i] = loop_source_free(sources[i]);
}

static void mute_both(void *context, uint32_t events)
{
        want_turn(context, events);
        for (size_t i = 0; i < 2; i++)
                loop_io_set_events(sources[i], 0);
}

TEST_LOOP(a_ready_source_is_not_called_after_it_was_freed_or_muted, 0, 2)
{
        loop_handler handler = _i ? free_both : mute_both;

        begin(end_at_second_call);
        for (size_t i = 0; i < 2; i++)
                ck_assert_int_eq(loop_add_io(loop, pipes[i][0], EPOLLIN, handler, "d", &sources[i]), 0);
        run_and_expect("dTT");
}

TEST(a_signal_is_handled_once)
{
        begin(end_at_second_call);
        ck_assert_int_eq(loop_add_signal(loop, SIGUSR2, want_turn, "s", &sources[0]), 0);
        ck_assert_int_eq(raise(SIGUSR2), 0);
        run_and_expect("sTT");
}

/* --- work that may block --- */

static int pipe_ends[2];
static unsigned done;

static void unblock(void *context, uint32_t events)
{
        (void)context;
        (void)events;
        ck_assert_int_eq(write(pipe_ends[1], "x", 1), 1);
}

static void read_pipe(void *context)
{
        char byte;

        (void)context;
        ck_assert_int_eq(read(pipe_ends[0], &byte, 1), 1);
}

static void ask_for_work(void *context, uint32_t events);

static void count_work(void *context)
{
        (void)context;
        if (++done == 3)
                loop_exit(loop, 7);
        else
                ask_for_work(NULL, 0);
}

/* Only a handler of the loop ends this work. */
static void ask_for_work(void *context, uint32_t events)
{
        (void)context;
        (void)events;
        loop_timer_set(timer, clock_monotonic_ms());
        loop_work(loop, read_pipe, count_work, NULL);
}

/* A turn asks for work, and a timer ends it, until somebody exits with 7. */
static void run_with_work(loop_handler asks, loop_handler ends)
{
        done = 0;
        ck_assert_int_eq(pipe(pipe_ends), 0);
        ck_assert_int_eq(loop_new(&loop), 0);
        ck_assert_int_eq(loop_add_timer(loop, ends, NULL, &timer), 0);
        ck_assert_int_eq(loop_add_turn(loop, asks, NULL, &turn), 0);
        ck_assert(loop_may_work(loop));
        loop_want_turn(turn);
        ck_assert_int_eq(loop_run(loop), 7);
        loop_source_free(timer);
        loop_source_free(turn);
        loop_free(loop);
        (void)close(pipe_ends[0]);
        (void)close(pipe_ends[1]);
}

TEST(work_that_blocks_does_not_hold_up_the_loop)
{
        run_with_work(ask_for_work, unblock);
        ck_assert_uint_eq(done, 3);
}

static sem_t last_work; /* is done */

static void do_last_work(void *context)
{
        read_pipe(context);
        (void)sem_post(&last_work);
}

/* The work ends before the loop has taken another step. */
static void exit_and_unblock(void *context, uint32_t events)
{
        loop_exit(loop, 7);
        unblock(context, events);
        ck_assert_int_eq(sem_wait(&last_work), 0);
}

static void come_too_late(void *context)
{
        (void)context;
        done++;
}

static void ask_for_last_work(void *context, uint32_t events)
{
        (void)context;
        (void)events;
        loop_timer_set(timer, clock_monotonic_ms());
        loop_work(loop, do_last_work, come_too_late, NULL);
}

TEST(nothing_comes_after_the_end)
{
        ck_assert_int_eq(sem_init(&last_work, 0, 0), 0);
        run_with_work(ask_for_last_work, exit_and_unblock);
        ck_assert_uint_eq(done, 0);
}

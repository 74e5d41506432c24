#include "net/loop.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "net/standby_thread.h"

/* The descriptors of one round. If more are ready, the kernel reports the others first in the next round. */
#define ROUND_EVENTS 4096
/* For so long the stand-in waits for something to do. */
#define STANDBY_MS 5

TAILQ_HEAD(source_list, loop_source);

struct loop {
        int epoll;
        struct epoll_event *events;          /* ROUND_EVENTS */
        struct source_list ready;            /* their handlers are called in this round */
        struct source_list timers;           /* that are set, the earliest first */
        struct source_list turns;            /* that are wanted */
        bool is_over;
        int code;
        struct standby_thread *standby;           /* NULL: not needed so far */
        void (*work)(void *context);         /* after the round; NULL: there is none */
        void (*done)(void *context);
        void *context;
        loop_handler wake;                   /* NULL: none */
        void *wake_context;
};

struct loop_source {
        struct loop *loop;
        struct source_list *list;            /* NULL: it is in none */
        TAILQ_ENTRY(loop_source) link;
        loop_handler handler;
        void *context;
        int fd;                              /* -1: a timer or a turn */
        bool is_signal;                      /* fd is its own signalfd(2) */
        uint32_t events, ready_events;
        uint64_t at_ms;
};

int loop_new(struct loop **ret_loop)
{
        int epoll = epoll_create1(EPOLL_CLOEXEC);
        struct loop *loop;

        if (epoll < 0)
                return -errno;
        loop = alloc_zeroed(1, sizeof(*loop));
        loop->epoll = epoll;
        loop->events = alloc_resized(NULL, ROUND_EVENTS, sizeof(loop->events[0]));
        TAILQ_INIT(&loop->ready);
        TAILQ_INIT(&loop->timers);
        TAILQ_INIT(&loop->turns);
        *ret_loop = loop;
        return 0;
}

struct loop *loop_free(struct loop *loop)
{
        if (loop) {
                standby_thread_free(loop->standby);
                (void)close(loop->epoll);
                free(loop->events);
                free(loop);
        }
        return NULL;
}

/* --- sources --- */

static struct loop_source *source_new(struct loop *loop, int fd, loop_handler handler, void *context)
{
        struct loop_source *source = alloc_zeroed(1, sizeof(*source));

        *source = (struct loop_source){ .loop = loop, .fd = fd, .handler = handler, .context = context };
        return source;
}

/* To the end of a list. NULL: into none. */
static void move(struct loop_source *source, struct source_list *list)
{
        if (source->list)
                TAILQ_REMOVE(source->list, source, link);
        source->list = list;
        if (list)
                TAILQ_INSERT_TAIL(list, source, link);
}

static int tell_epoll(struct loop_source *source, int operation, uint32_t events)
{
        struct epoll_event event = { .events = events, .data.ptr = source };

        source->events = events;
        return epoll_ctl(source->loop->epoll, operation, source->fd, &event) < 0 ? -errno : 0;
}

int loop_add_io(struct loop *loop, int fd, uint32_t events, loop_handler handler, void *context,
                struct loop_source **ret_source)
{
        _cleanup_free_ struct loop_source *source = source_new(loop, fd, handler, context);
        int r = tell_epoll(source, EPOLL_CTL_ADD, events);

        if (r == 0)
                *ret_source = TAKE_POINTER(source);
        return r;
}

void loop_io_set_events(struct loop_source *source, uint32_t events)
{
        if (events == source->events)
                return;
        move(source, NULL);                  /* the next round finds what is ready of the new events */
        (void)tell_epoll(source, EPOLL_CTL_MOD, events);
}

int loop_add_signal(struct loop *loop, int signal, loop_handler handler, void *context, struct loop_source **ret_source)
{
        _cleanup_close_ int fd = -1;
        sigset_t set;
        int r;

        (void)sigemptyset(&set);
        (void)sigaddset(&set, signal);
        (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
        fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
        r = fd < 0 ? -errno : loop_add_io(loop, fd, EPOLLIN, handler, context, ret_source);
        if (r < 0)
                return r;
        (*ret_source)->is_signal = true;
        fd = -1;
        return 0;
}

int loop_add_timer(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source)
{
        *ret_source = source_new(loop, -1, handler, context);
        return 0;
}

void loop_timer_set(struct loop_source *source, uint64_t at_ms)
{
        struct source_list *timers = &source->loop->timers;
        struct loop_source *before;

        move(source, NULL);
        source->at_ms = at_ms;
        source->list = timers;
        TAILQ_FOREACH_REVERSE(before, timers, source_list, link)
                if (before->at_ms <= at_ms) {
                        TAILQ_INSERT_AFTER(timers, before, source, link);
                        return;
                }
        TAILQ_INSERT_HEAD(timers, source, link);
}

int loop_add_turn(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source)
{
        return loop_add_timer(loop, handler, context, ret_source);
}

void loop_want_turn(struct loop_source *source)
{
        if (!source->list)
                move(source, &source->loop->turns);
}

struct loop_source *loop_source_free(struct loop_source *source)
{
        if (!source)
                return NULL;
        move(source, NULL);
        if (source->fd >= 0)
                (void)tell_epoll(source, EPOLL_CTL_DEL, 0);
        if (source->is_signal)
                (void)close(source->fd);
        free(source);
        return NULL;
}

void loop_on_wake(struct loop *loop, loop_handler handler, void *context)
{
        loop->wake = handler;
        loop->wake_context = context;
}

/* --- rounds --- */

static int timeout_ms(const struct loop *loop, int most_ms)
{
        const struct loop_source *timer = TAILQ_FIRST(&loop->timers);
        uint64_t now;

        if (!TAILQ_EMPTY(&loop->turns))
                return 0;
        if (!timer)
                return most_ms;
        now = clock_monotonic_ms();
        return timer->at_ms <= now ? 0 : (int)MIN(timer->at_ms - now, (uint64_t)most_ms);
}

static int wait_until_ready(struct loop *loop, int most_ms)
{
        struct loop_source *source;
        uint64_t now;
        int count;

        /* A process that was stopped gets EINTR. It must read its sockets before any timer fires. */
        do
                count = epoll_wait(loop->epoll, loop->events, ROUND_EVENTS, timeout_ms(loop, most_ms));
        while (count < 0 && errno == EINTR);
        if (count < 0)
                return -errno;
        for (int i = 0; i < count; i++) {
                source = loop->events[i].data.ptr;
                source->ready_events = loop->events[i].events;
                move(source, &loop->ready);
        }
        now = clock_monotonic_ms();
        while ((source = TAILQ_FIRST(&loop->timers)) && source->at_ms <= now)
                move(source, &loop->ready);
        return 0;
}

/* A handler may free or change any source, which takes it out of the list. */
static void call_handlers(struct loop *loop)
{
        struct loop_source *source;
        struct signalfd_siginfo info;

        while (!loop->is_over && (source = TAILQ_FIRST(&loop->ready))) {
                move(source, NULL);
                if (!source->is_signal)
                        source->handler(source->context, source->ready_events);
                else if (read(source->fd, &info, sizeof(info)) > 0)
                        source->handler(source->context, 0);
        }
}

static int run_round(struct loop *loop, int most_ms)
{
        struct loop_source *turn;
        int r = wait_until_ready(loop, most_ms);

        if (r < 0)
                return r;
        if (loop->wake)
                TAKE_POINTER(loop->wake)(loop->wake_context, 0);
        call_handlers(loop);
        while ((turn = TAILQ_FIRST(&loop->turns)))
                move(turn, &loop->ready);
        call_handlers(loop);
        return 0;
}

static void run_meanwhile(void *context)
{
        struct loop *loop = context;

        if (loop->is_over)
                (void)usleep(STANDBY_MS * 1000);
        else
                (void)run_round(loop, STANDBY_MS);
}

bool loop_may_work(struct loop *loop)
{
        if (!loop->standby)
                loop->standby = standby_thread_new(run_meanwhile, loop);
        return loop->standby;
}

void loop_work(struct loop *loop, void (*work)(void *context), void (*done)(void *context), void *context)
{
        assert(loop->standby);
        assert(!loop->work);
        loop->work = work;
        loop->done = done;
        loop->context = context;
}

static void do_work(struct loop *loop)
{
        void (*work)(void *context) = loop->work;

        loop->work = NULL;
        standby_thread_during(loop->standby, work, loop->context);
        if (!loop->is_over)
                loop->done(loop->context);
}

int loop_run(struct loop *loop)
{
        int r = 0;

        while (r >= 0 && !loop->is_over) {
                r = run_round(loop, INT_MAX);
                while (loop->work)
                        do_work(loop);
        }
        return r < 0 ? r : loop->code;
}

void loop_exit(struct loop *loop, int code)
{
        loop->is_over = true;
        loop->code = code;
}

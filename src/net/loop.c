#include "net/loop.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <systemd/sd-event.h>
#include <unistd.h>

#include "base/alloc.h"
#include "net/stand_in.h"

/* After the sockets, before nothing ... */
#define TURN_PRIORITY 10
/* ... unless it was wanted so many times, or for so long: busy sockets must not keep it from coming. */
#define TURN_PATIENCE 64
#define TURN_LATE_USEC 50000
#define TURN_PRIORITY_OVERDUE (-10)
/* For so long the stand-in waits for something to do. */
#define STAND_IN_USEC 5000

struct loop {
        sd_event *event;
        struct stand_in *stand_in;           /* NULL: not needed so far */
        void (*work)(void *context);         /* after the handler; NULL: there is none */
        void (*done)(void *context);
        void *context;
        loop_handler wake;                   /* NULL: none */
        void *wake_context;
};

struct loop_source {
        sd_event_source *source;
        loop_handler handler;
        void *context;
        unsigned wanted;                     /* turns: since the last one, */
        uint64_t wanted_usec;                /* and when first */
};

int loop_new(struct loop **ret_loop)
{
        struct loop *loop = alloc_zeroed(1, sizeof(*loop));
        int r = sd_event_new(&loop->event);

        if (r < 0) {
                free(loop);
                return r;
        }
        *ret_loop = loop;
        return 0;
}

struct loop *loop_free(struct loop *loop)
{
        if (loop) {
                stand_in_free(loop->stand_in);
                sd_event_unref(loop->event);
                free(loop);
        }
        return NULL;
}

static struct loop_source *source_new(loop_handler handler, void *context)
{
        struct loop_source *source = alloc_zeroed(1, sizeof(*source));

        source->handler = handler;
        source->context = context;
        return source;
}

/* Hands the source over, or frees it when r says that sd-event refused it. */
static int source_made(int r, struct loop_source *source, struct loop_source **ret_source)
{
        if (r < 0) {
                free(source);
                return r;
        }
        *ret_source = source;
        return 0;
}

static int on_io(sd_event_source *event_source, int fd, uint32_t events, void *data)
{
        const struct loop_source *source = data;

        (void)event_source;
        (void)fd;
        source->handler(source->context, events);
        return 0;
}

int loop_add_io(struct loop *loop, int fd, uint32_t events, loop_handler handler, void *context, struct loop_source **ret_source)
{
        struct loop_source *source = source_new(handler, context);

        return source_made(sd_event_add_io(loop->event, &source->source, fd, events, on_io, source), source, ret_source);
}

void loop_io_set_events(struct loop_source *source, uint32_t events)
{
        (void)sd_event_source_set_io_events(source->source, events);
}

static int on_time(sd_event_source *event_source, uint64_t usec, void *data)
{
        const struct loop_source *source = data;

        (void)event_source;
        (void)usec;
        source->handler(source->context, 0);
        return 0;
}

int loop_add_timer(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source)
{
        struct loop_source *source = source_new(handler, context);
        int r = sd_event_add_time(loop->event, &source->source, CLOCK_MONOTONIC, UINT64_MAX, 1000, on_time, source);

        if (r >= 0)
                (void)sd_event_source_set_enabled(source->source, SD_EVENT_OFF);
        return source_made(r, source, ret_source);
}

void loop_timer_set(struct loop_source *source, uint64_t at_ms)
{
        (void)sd_event_source_set_time(source->source, at_ms * 1000);
        (void)sd_event_source_set_enabled(source->source, SD_EVENT_ONESHOT);
}

static int on_signal(sd_event_source *event_source, const struct signalfd_siginfo *info, void *data)
{
        const struct loop_source *source = data;

        (void)event_source;
        (void)info;
        source->handler(source->context, 0);
        return 0;
}

int loop_add_signal(struct loop *loop, int signal, loop_handler handler, void *context, struct loop_source **ret_source)
{
        struct loop_source *source = source_new(handler, context);
        sigset_t set;

        (void)sigemptyset(&set);
        (void)sigaddset(&set, signal);
        (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
        return source_made(sd_event_add_signal(loop->event, &source->source, signal, on_signal, source), source, ret_source);
}

static int on_turn(sd_event_source *event_source, void *data)
{
        struct loop_source *source = data;

        (void)sd_event_source_set_priority(event_source, TURN_PRIORITY);
        source->wanted = 0;
        source->handler(source->context, 0);
        return 0;
}

int loop_add_turn(struct loop *loop, loop_handler handler, void *context, struct loop_source **ret_source)
{
        struct loop_source *source = source_new(handler, context);
        int r = sd_event_add_defer(loop->event, &source->source, on_turn, source);

        if (r >= 0)
                (void)sd_event_source_set_enabled(source->source, SD_EVENT_OFF);
        if (r >= 0)
                (void)sd_event_source_set_priority(source->source, TURN_PRIORITY);
        return source_made(r, source, ret_source);
}

void loop_want_turn(struct loop_source *source)
{
        uint64_t now = 0;

        (void)sd_event_now(sd_event_source_get_event(source->source), CLOCK_MONOTONIC, &now);
        if (source->wanted++ == 0) {
                source->wanted_usec = now;
                (void)sd_event_source_set_enabled(source->source, SD_EVENT_ONESHOT);
        } else if (source->wanted >= TURN_PATIENCE || now - source->wanted_usec >= TURN_LATE_USEC) {
                (void)sd_event_source_set_priority(source->source, TURN_PRIORITY_OVERDUE);
        }
}

struct loop_source *loop_source_free(struct loop_source *source)
{
        if (source) {
                sd_event_source_disable_unref(source->source);
                free(source);
        }
        return NULL;
}

/* True after loop_exit: no handler is called any more. */
static bool is_over(const struct loop *loop)
{
        int code;

        return sd_event_get_exit_code(loop->event, &code) >= 0;
}

void loop_on_wake(struct loop *loop, loop_handler handler, void *context)
{
        loop->wake = handler;
        loop->wake_context = context;
}

/* As sd_event_run, with the handler of loop_on_wake between the wait and the source. */
static int run_once(struct loop *loop, uint64_t timeout_usec)
{
        loop_handler wake = loop->wake;
        int r = sd_event_prepare(loop->event);

        if (r == 0)
                r = sd_event_wait(loop->event, timeout_usec);
        if (r <= 0)
                return r;
        loop->wake = NULL;
        if (wake)
                wake(loop->wake_context, 0);
        return sd_event_dispatch(loop->event);
}

static void run_meanwhile(void *context)
{
        struct loop *loop = context;

        if (is_over(loop))
                (void)usleep(STAND_IN_USEC);
        else
                (void)run_once(loop, STAND_IN_USEC);
}

bool loop_may_work(struct loop *loop)
{
        if (!loop->stand_in)
                loop->stand_in = stand_in_new(run_meanwhile, loop);
        return loop->stand_in;
}

void loop_work(struct loop *loop, void (*work)(void *context), void (*done)(void *context), void *context)
{
        assert(loop->stand_in);
        assert(!loop->work);
        loop->work = work;
        loop->done = done;
        loop->context = context;
}

static void do_work(struct loop *loop)
{
        void (*work)(void *context) = loop->work;

        loop->work = NULL;
        stand_in_during(loop->stand_in, work, loop->context);
        if (!is_over(loop))
                loop->done(loop->context);
}

int loop_run(struct loop *loop)
{
        int r = 0, code;

        while (r >= 0 && !is_over(loop)) {
                r = run_once(loop, UINT64_MAX);
                while (loop->work)
                        do_work(loop);
        }
        if (r >= 0)
                r = sd_event_get_exit_code(loop->event, &code);
        return r < 0 ? r : code;
}

void loop_exit(struct loop *loop, int code)
{
        (void)sd_event_exit(loop->event, code);
}

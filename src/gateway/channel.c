/* channel.c - matches the answers of libdlock with their calls. All sending and receiving happens in on_event(). */
#include "gateway/channel.h"

#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/diag.h"
#include "base/limits.h"
#include "base/os/clock.h"
#include "gateway/health.h"
#include "libdlock/cancel.h"

#define NEVER UINT64_MAX
/* If all answers were delivered at once, many busy clients would move in step, and the nodes would be idle while the
 * gateway works. With this limit, the next requests of the first clients reach the nodes meanwhile. */
#define ANSWERS_PER_ITERATION 32

/* --- calls --- */

struct cluster_call *channel_add_call(struct channel *channel, uint64_t id, const char *client, cluster_handler handler,
                                      void *context)
{
        struct cluster_call *call = alloc_zeroed(1, sizeof(*call));

        *call = (struct cluster_call){ .channel = channel, .id = id, .handler = handler, .context = context };
        if (client)
                (void)strcpy(call->client, client); /* it fits, because the library has accepted it */

        TAILQ_INSERT_TAIL(&channel->calls, call, link);
        channel->call_count++;
        channel_wake(channel);
        return call;
}

/* Ends the wait of a call for a lock. An answer still comes, because the lock may have been granted meanwhile. */
void cluster_end_wait(struct cluster_call *call)
{
        (void)dlock_give_up(call->channel->dlock, call->id);
        channel_wake(call->channel);
}

/* The call stays open until its answer comes, which is then dropped. */
struct cluster_call *cluster_forget(struct cluster_call *call)
{
        if (call) {
                call->handler = NULL;
                cluster_end_wait(call);
        }
        return NULL;
}

static struct cluster_call *find_call(const struct channel *channel, uint64_t id)
{
        struct cluster_call *call;

        TAILQ_FOREACH(call, &channel->calls, link)
                if (call->id == id) /* NOLINT(clang-analyzer-unix.Malloc): it loses track of queue(3) */
                        return call;

        return NULL;
}

static void deliver_answer(struct channel *channel, const struct dlock_answer *answer)
{
        struct cluster_call *call = find_call(channel, answer->id);

        if (!call)
                return;

        /* The gateway reports it if it reaches no node. An unknown outcome says nothing about that. */
        if (answer->outcome == DLOCK_UNREACHABLE)
                gateway_note_no_node(answer->reason);
        else if (answer->outcome != DLOCK_UNKNOWN)
                gateway_note_answer();

        if (call->handler)
                call->handler(answer, call->context);

        TAILQ_REMOVE(&channel->calls, call, link);
        channel->call_count--;
        free(call);
}

/* --- the channel --- */

static uint64_t deadline_after(int timeout_ms)
{
        return timeout_ms < 0 ? NEVER : clock_monotonic_ms() + (uint64_t)timeout_ms;
}

/* Sends the queued requests, and delivers the answers. All three sources of the channel call this. */
static void on_event(void *context, _unused_ uint32_t events)
{
        struct channel *channel = context;
        struct dlock_answer answer;
        uint64_t due_ms = NEVER;
        unsigned count = 0;

        (void)dlock_process(channel->dlock);
        for (; count < ANSWERS_PER_ITERATION && dlock_next(channel->dlock, &answer) > 0; count++)
                deliver_answer(channel, &answer);
        if (count == ANSWERS_PER_ITERATION)
                channel_wake(channel);

        if (channel->observe)
                due_ms = deadline_after(channel->observe(channel->observe_context));

        due_ms = MIN(due_ms, deadline_after(dlock_get_timeout(channel->dlock)));
        if (due_ms != NEVER)
                loop_timer_set(channel->timer, due_ms);
}

void channel_wake(struct channel *channel)
{
        loop_want_turn(channel->turn);
}

void channel_set_observer(struct channel *channel, int (*observe)(void *context), void *context)
{
        channel->observe = observe;
        channel->observe_context = context;
}

int channel_init(struct channel *channel, struct loop *loop, const char *client)
{
        char error[ERROR_BYTES] = "";

        TAILQ_INIT(&channel->calls);

        int r = dlock_new(&channel->dlock, NULL, error, sizeof(error));
        if (error[0] != '\0')
                diag_error("%s", error);
        if (r < 0)
                return r;

        /* If a wait for a lock fails, do not let the library try again. The gateway's client should get the error, so
         * that it can go to another host. */
        dlock_ask_once(channel->dlock);
        dlock_renew_late_grants(channel->dlock);

        r = dlock_set_client(channel->dlock, client);
        if (r < 0) {
                diag_error("%s", dlock_get_error(channel->dlock));
                return r;
        }

        r = loop_add_io(loop, dlock_get_fd(channel->dlock), EPOLLIN, on_event, channel, &channel->io);
        if (r < 0)
                return r;

        r = loop_add_turn(loop, on_event, channel, &channel->turn);
        if (r < 0)
                return r;

        return loop_add_timer(loop, on_event, channel, &channel->timer);
}

void channel_done(struct channel *channel)
{
        for (struct cluster_call *call = TAILQ_FIRST(&channel->calls), *next; call; call = next) {
                next = TAILQ_NEXT(call, link);
                free(call);
        }
        loop_source_free(channel->io);
        loop_source_free(channel->turn);
        loop_source_free(channel->timer);
        dlock_free(channel->dlock);
}

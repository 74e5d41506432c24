/* undo.c - cancels a preempt, or releases its locks one by one. undo.h says when.
 *
 * An undo always waits for one thing: the answer to its request, or the timer that repeats the request. */
#include "gateway/undo.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "libdlock/cancel.h"

#define RETRY_MS 1000

enum undo_stage {
        UNDO_CANCELLING,
        UNDO_RELEASING,
};

struct undo {
        LIST_ENTRY(undo) link;
        struct cluster *cluster;
        struct channel *channel;
        const char *client; /* NULL, or client_text */
        char client_text[DLOCK_CLIENT_MAX + 1];

        cluster_undo_handler handler;
        void *context;
        struct loop_source *retry_timer;
        uint64_t give_up_at_ms;

        enum undo_stage stage;
        struct dlock_doubt doubt; /* identifies the preempt to cancel */
        uint64_t token;           /* identifies the grant or the waiter to release */
        size_t locks_left;        /* they are released from the last to the first */
        char locks[][DLOCK_NAME_MAX + 1];
};

static void send_request(struct undo *undo);

static struct undo *undo_new(struct undo_list *undos, const struct undo_preempt *preempt)
{
        size_t count = 0;

        while (preempt->locks[count])
                count++;

        struct undo *undo = alloc_zeroed(1, sizeof(*undo) + count * sizeof(undo->locks[0]));

        undo->cluster = preempt->cluster;
        undo->channel = preempt->channel;
        if (preempt->client)
                undo->client = strcpy(undo->client_text, preempt->client);

        undo->stage = preempt->token == CLUSTER_NO_TOKEN ? UNDO_CANCELLING : UNDO_RELEASING;
        undo->token = preempt->token;
        undo->locks_left = count;
        for (size_t i = 0; i < count; i++)
                (void)snprintf(undo->locks[i], sizeof(undo->locks[i]), "%s", preempt->locks[i]);

        /* By then any lease without renewals has expired. */
        undo->give_up_at_ms = clock_monotonic_ms() + DLOCK_TTL_MAX;

        LIST_INSERT_HEAD(undos, undo, link);
        return undo;
}

static void undo_free(struct undo *undo)
{
        LIST_REMOVE(undo, link);
        loop_source_free(undo->retry_timer);
        free(undo);
}

static void finish_and_free(struct undo *undo)
{
        cluster_undo_handler handler = undo->handler;
        void *context = undo->context;

        undo_free(undo);
        handler(/* is_undone= */ true, context);
}

/* A preempt that has got a place in the queue is not cancelled, but released by the id of its waiter. */
static void release_if_waiter(struct undo *undo, const struct dlock_doubt *doubt)
{
        if (doubt->waiter != 0) {
                undo->stage = UNDO_RELEASING;
                undo->token = doubt->waiter;
        }
}

/* --- answers --- */

static bool is_uncertain(const struct dlock_answer *answer)
{
        return answer->outcome == DLOCK_UNKNOWN || answer->outcome == DLOCK_UNREACHABLE;
}

static void retry_later(struct undo *undo)
{
        loop_timer_set(undo->retry_timer, clock_monotonic_ms() + RETRY_MS);
}

static void retry_or_give_up(struct undo *undo)
{
        if (clock_monotonic_ms() >= undo->give_up_at_ms) {
                finish_and_free(undo);
                return;
        }

        retry_later(undo);
        undo->handler(/* is_undone= */ false, undo->context);
}

static void on_cancel_answered(const struct dlock_answer *answer, void *context)
{
        struct undo *undo = context;
        struct dlock_doubt doubt;

        if (is_uncertain(answer)) {
                /* The cancel may have found a waiter, and failed to remove it. */
                if (dlock_get_doubt(undo->channel->dlock, &doubt))
                        release_if_waiter(undo, &doubt);
                retry_or_give_up(undo);
        } else if (answer->outcome == DLOCK_YES) {
                /* This is the yes to the preempt: the cancel came too late. */
                undo->stage = UNDO_RELEASING;
                undo->token = answer->token;
                send_request(undo);
        } else {
                finish_and_free(undo);
        }
}

/* A no is as good as a yes, because the lock is then not held under this token either. */
static void on_release_answered(const struct dlock_answer *answer, void *context)
{
        struct undo *undo = context;

        if (is_uncertain(answer)) {
                retry_or_give_up(undo);
                return;
        }

        undo->locks_left--;
        if (undo->locks_left > 0)
                send_request(undo);
        else
                finish_and_free(undo);
}

/* --- requests --- */

static int send_cancel(struct undo *undo)
{
        const int64_t id = dlock_cancel(undo->channel->dlock, &undo->doubt);

        if (id < 0)
                return (int)id;

        (void)channel_add_call(undo->channel, (uint64_t)id, undo->client, on_cancel_answered, undo);
        return 0;
}

static int send_release(struct undo *undo)
{
        const struct dlock_request release = {
                .operation = DLOCK_OP_RELEASE,
                .lock = undo->locks[undo->locks_left - 1],
                .token = undo->token,
        };

        return cluster_ask(undo->cluster, undo->client, &release, on_release_answered, undo, /* ret_call= */ NULL);
}

static void send_request(struct undo *undo)
{
        const int r = undo->stage == UNDO_CANCELLING ? send_cancel(undo) : send_release(undo);

        if (r < 0)
                retry_later(undo);
}

static void on_retry_timer(void *context, _unused_ uint32_t events)
{
        send_request(context);
}

void undo_start(struct undo_list *undos, struct loop *loop, const struct undo_preempt *preempt,
                cluster_undo_handler handler, void *context)
{
        struct undo *undo = undo_new(undos, preempt);

        undo->handler = handler;
        undo->context = context;

        /* The library has a doubt only if the answer that is being handled is "unknown". Otherwise the preempt has
         * surely failed, and there is nothing to cancel. */
        if (undo->stage == UNDO_CANCELLING && !dlock_get_doubt(undo->channel->dlock, &undo->doubt)) {
                finish_and_free(undo);
                return;
        }

        release_if_waiter(undo, &undo->doubt);

        if (loop_add_timer(loop, on_retry_timer, undo, &undo->retry_timer) < 0) {
                finish_and_free(undo);
                return;
        }

        send_request(undo);
}

size_t undo_count_of_user(const struct undo_list *undos, const char *client,
                          bool (*is_same_user)(const char *client, const char *other))
{
        const struct undo *undo;
        size_t count = 0;

        LIST_FOREACH(undo, undos, link)
                if (is_same_user(client, undo->client))
                        count++;

        return count;
}

void undo_free_all(struct undo_list *undos)
{
        for (struct undo *undo = LIST_FIRST(undos), *next; undo; undo = next) {
                next = LIST_NEXT(undo, link);
                undo_free(undo);
        }
}

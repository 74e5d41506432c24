/* undo.c - cancels a preempt, or releases its locks. undo.h says when. */
#include "gateway/undo.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "libdlock/cancel.h"

#define RETRY_MS 1000

struct undo {
        LIST_ENTRY(undo) link;
        struct cluster *cluster;
        struct channel *channel;
        struct loop_source *timer;
        const char *client; /* NULL, or client_text */
        char client_text[DLOCK_CLIENT_MAX + 1];
        struct dlock_doubt doubt;
        uint64_t token; /* to release; 0: the request in doubt is cancelled */
        uint64_t give_up_at_ms;
        cluster_undo_handler handler;
        void *context;
        size_t locks_left; /* they are released from the last to the first */
        char locks[][DLOCK_NAME_MAX + 1];
};

static void undo_free(struct undo *undo)
{
        LIST_REMOVE(undo, link);
        loop_source_free(undo->timer);
        free(undo);
}

static void send_release_or_cancel(void *context, uint32_t events);

static void end_undo(struct undo *undo)
{
        cluster_undo_handler handler = undo->handler;
        void *context = undo->context;

        undo_free(undo);
        handler(true, context);
}

static void on_answer(const struct dlock_answer *answer, void *context)
{
        struct undo *undo = context;
        bool is_certain = answer->outcome != DLOCK_UNKNOWN && answer->outcome != DLOCK_UNREACHABLE;

        if (undo->token == 0 && answer->outcome == DLOCK_YES) {
                /* The cancel came too late. Release the grant instead. */
                undo->token = answer->token;
                send_release_or_cancel(undo, 0);
        } else if (is_certain && undo->token != 0 && undo->locks_left > 1) {
                undo->locks_left--;
                send_release_or_cancel(undo, 0);
        } else if (is_certain || clock_monotonic_ms() >= undo->give_up_at_ms) {
                end_undo(undo);
        } else {
                loop_timer_set(undo->timer, clock_monotonic_ms() + RETRY_MS);
                undo->handler(false, undo->context);
        }
}

static void send_release_or_cancel(void *context, _unused_ uint32_t events)
{
        struct undo *undo = context;
        const struct dlock_request release = { .operation = DLOCK_OP_RELEASE,
                                               .lock = undo->locks[undo->locks_left - 1],
                                               .token = undo->token };
        int64_t r = undo->token != 0 ? cluster_ask(undo->cluster, undo->client, &release, on_answer, undo, NULL)
                                     : dlock_cancel(undo->channel->dlock, &undo->doubt);

        if (r >= 0 && undo->token == 0)
                (void)channel_add_call(undo->channel, (uint64_t)r, undo->client, on_answer, undo);
        if (r < 0)
                loop_timer_set(undo->timer, clock_monotonic_ms() + RETRY_MS);
}

void undo_start(struct undo_list *undos, struct loop *loop, const struct undo_preempt *preempt,
                cluster_undo_handler handler, void *context)
{
        const char *const *locks = preempt->locks, *client = preempt->client;
        const uint64_t token = preempt->token;
        size_t count = 0;

        while (locks[count])
                count++;

        struct undo *undo = alloc_zeroed(1, sizeof(*undo) + count * sizeof(undo->locks[0]));

        undo->cluster = preempt->cluster;
        undo->channel = preempt->channel;
        undo->client = client ? strcpy(undo->client_text, client) : NULL;
        for (; undo->locks_left < count; undo->locks_left++)
                (void)snprintf(undo->locks[undo->locks_left], sizeof(undo->locks[0]), "%s", locks[undo->locks_left]);
        undo->handler = handler;
        undo->context = context;
        /* By then any lease without renewals has expired. */
        undo->give_up_at_ms = clock_monotonic_ms() + DLOCK_TTL_MAX;
        undo->token = token;
        LIST_INSERT_HEAD(undos, undo, link);
        /* Without a token and without a doubt, the request has surely failed, and there is nothing to undo. */
        if ((token != 0 || dlock_get_doubt(undo->channel->dlock, &undo->doubt)) &&
            loop_add_timer(loop, send_release_or_cancel, undo, &undo->timer) == 0)
                send_release_or_cancel(undo, 0);
        else
                end_undo(undo);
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

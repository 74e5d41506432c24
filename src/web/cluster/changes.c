/* changes.c - keeps the watch open while somebody subscribes.
 *
 *     CLOSED  -> OPENING   somebody subscribes, or a gap has lasted to the end of its second
 *     OPENING -> OPEN      the node has told an index to begin at; after a failure, the watch is CLOSED again
 *     OPEN    -> CLOSED    a gap begins, or the last subscription ends
 *     OPEN    -> OPENING   the node has lost the next changes
 *
 * In any state there may be an "outage": the node gives no answer, or is cut off from its leader.
 *
 * The watch needs that index. Without one, it would first list all held locks, of which there may be millions. */
#include "web/cluster/changes.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "format/rule.h"
#include "report/report.h"
#include "web/cluster/change_ring.h"
#include "web/cluster/subscriptions.h"

#define SECOND_MS 1000

enum watch_state {
        WATCH_CLOSED,
        WATCH_OPENING, /* the node was asked for an index to begin at */
        WATCH_OPEN,
};

struct changes {
        struct cluster *cluster;
        struct subscriptions subscriptions;

        enum watch_state state;
        struct dlock_watch *watch; /* exists while it is open */
        struct change_ring ring;   /* the last changes of the open watch */
        bool is_watch_in_outage;   /* the open watch has said so, and has not caught up since */
        bool is_in_outage;         /* this outlasts a watch */

        uint64_t second_ends_ms;
        uint64_t taken_in_second;
        uint64_t gap_after; /* during a gap, the last index before it; otherwise NO_INDEX */
};

/* A watch that is opening stays so, because the node's answer still comes. */
static void close_watch(struct changes *changes)
{
        if (changes->state != WATCH_OPEN)
                return;

        changes->watch = dlock_watch_free(changes->watch);
        change_ring_clear(&changes->ring);
        changes->state = WATCH_CLOSED;
}

/* --- gaps --- */

static bool is_in_gap(const struct changes *changes)
{
        return changes->gap_after != NO_INDEX;
}

static bool should_begin_gap(const struct changes *changes)
{
        return changes->taken_in_second >= WEB_CHANGES_PER_SECOND && subscriptions_accept_gaps(&changes->subscriptions);
}

static void begin_gap(struct changes *changes)
{
        changes->gap_after = dlock_watch_get_index(changes->watch);
        close_watch(changes);
}

/* No subscription begins during a gap, so all that are told here have accepted it. */
static void end_gap(struct changes *changes, uint64_t present_index)
{
        if (present_index > changes->gap_after)
                subscriptions_send_gap(&changes->subscriptions, present_index - changes->gap_after);

        changes->gap_after = NO_INDEX;
}

/* Only the end of a gap needs a timer. */
int changes_get_timeout(const struct changes *changes)
{
        if (changes->state == WATCH_CLOSED && is_in_gap(changes))
                return (int)time_between(clock_monotonic_ms(), changes->second_ends_ms);

        return -1;
}

/* --- opening the watch --- */

/* Returns the index after which the watch begins. */
static uint64_t choose_start(const struct changes *changes, uint64_t present_index)
{
        const uint64_t wanted = subscriptions_get_newest_after(&changes->subscriptions);

        /* Skip the gap, but repeat nothing from before it if the node lags behind. */
        if (is_in_gap(changes))
                return MAX(present_index, changes->gap_after);

        if (wanted != NO_INDEX)
                return MIN(wanted, present_index);

        return present_index;
}

static void open_watch(struct changes *changes, uint64_t start)
{
        struct dlock *handle = cluster_get_reader(changes->cluster);

        if (dlock_watch_new(&changes->watch, handle, /* lock= */ NULL, /* exact= */ 0, start) < 0)
                return;

        (void)dlock_watch_report_outages(changes->watch); /* it fails only after a fork */
        changes->is_watch_in_outage = false;
        change_ring_begin(&changes->ring, start);
        changes->state = WATCH_OPEN;
}

/* If anything fails here, the watch stays closed, and changes_take() asks again. */
static void on_status(const struct dlock_answer *answer, void *context)
{
        struct changes *changes = context;
        const uint64_t present_index = answer->outcome == DLOCK_YES ? answer->status->applied : NO_INDEX;

        changes->state = WATCH_CLOSED;
        if (!subscriptions_exist(&changes->subscriptions))
                return;
        if (present_index == NO_INDEX) {
                changes->is_in_outage = true;
                return;
        }

        const uint64_t start = choose_start(changes, present_index);
        if (is_in_gap(changes))
                end_gap(changes, present_index);

        open_watch(changes, start);
}

static void open_watch_if_due(struct changes *changes, uint64_t now_ms)
{
        const struct dlock_request status = { .operation = DLOCK_OP_STATUS, .timeout_ms = WEB_SHOW_MS };

        if (!subscriptions_exist(&changes->subscriptions))
                return;
        if (is_in_gap(changes) && now_ms < changes->second_ends_ms)
                return;

        if (cluster_ask(changes->cluster, /* client= */ NULL, &status, on_status, changes, /* ret_call= */ NULL) == 0)
                changes->state = WATCH_OPENING;
}

/* --- reading the watch --- */

/* A node that has just started remembers only a few changes, and the dashboard wants them all. A long memory would
 * flood the clients. The watch then stays closed, and changes_take() opens it at the present. */
static void on_oldest_change(const struct dlock_answer *answer, void *context)
{
        struct changes *changes = context;
        const bool remembers_few = answer->outcome == DLOCK_NO && answer->index - answer->log_first < WEB_CHANGES_KEPT;

        changes->state = WATCH_CLOSED;
        if (remembers_few && subscriptions_exist(&changes->subscriptions))
                open_watch(changes, answer->log_first);
}

/* The node does not have the changes that the watch needs next. Each subscription will get DLOCK_CHANGE_ANEW from a
 * new watch. This asks for the very first change, because the refusal says where the node's memory begins. */
static void restart_watch(struct changes *changes)
{
        const struct dlock_request oldest = { .operation = DLOCK_OP_WATCH, .limit = 1, .timeout_ms = SECOND_MS };

        close_watch(changes);
        subscriptions_reset(&changes->subscriptions);
        if (cluster_ask(changes->cluster, /* client= */ NULL, &oldest, on_oldest_change, changes,
                        /* ret_call= */ NULL) == 0)
                changes->state = WATCH_OPENING;
}

static void keep_and_publish(struct changes *changes, const struct dlock_change *change)
{
        const struct dlock_change *kept = change_ring_add(&changes->ring, change);

        /* Each key of dlock-redis is a lock, and they can change very often. They do not count for the limit,
         * because the changes of other locks would be lost in the gaps. */
        if (!rule_is_redis_key(change->lock))
                changes->taken_in_second++;

        subscriptions_send_change(&changes->subscriptions, kept);
}

/* Publishes the changes that have arrived, up to the limit of this second. This may close the watch. */
static void read_watch(struct changes *changes, uint64_t now_ms)
{
        struct dlock_change change;

        if (now_ms >= changes->second_ends_ms) {
                changes->second_ends_ms = now_ms + SECOND_MS;
                changes->taken_in_second = 0;
        }

        while (!should_begin_gap(changes)) {
                if (dlock_watch_next(changes->watch, &change) <= 0)
                        return;

                if (change.kind == DLOCK_CHANGE_ANEW) {
                        restart_watch(changes);
                        return;
                }

                if (change.kind == DLOCK_CHANGE_UNKNOWN || change.kind == DLOCK_CHANGE_COMPLETE)
                        changes->is_watch_in_outage = change.kind == DLOCK_CHANGE_UNKNOWN;

                const bool is_grant_or_end = change.kind < DLOCK_CHANGE_LISTED;
                if (is_grant_or_end)
                        keep_and_publish(changes, &change);
        }
}

/* A new watch knows nothing before its first answer, so an earlier outage lasts until then. */
static void update_outage(struct changes *changes)
{
        if (changes->is_watch_in_outage)
                changes->is_in_outage = true;
        else if (changes->state == WATCH_OPEN && dlock_watch_get_outcome(changes->watch) == DLOCK_YES)
                changes->is_in_outage = false;
}

void changes_take(struct changes *changes)
{
        const uint64_t now_ms = clock_monotonic_ms();

        if (changes->state == WATCH_OPEN)
                read_watch(changes, now_ms);

        update_outage(changes);
        if (changes->is_in_outage)
                subscriptions_send_unknown(&changes->subscriptions);

        switch (changes->state) {
        case WATCH_CLOSED:
                open_watch_if_due(changes, now_ms);
                break;
        case WATCH_OPENING:
                break;
        case WATCH_OPEN:
                if (should_begin_gap(changes))
                        begin_gap(changes);
                else if (!changes->is_in_outage)
                        subscriptions_begin(&changes->subscriptions, &changes->ring,
                                            dlock_watch_get_index(changes->watch));
                break;
        }
}

/* --- subscribing --- */

struct cluster_subscription *changes_subscribe(struct changes *changes, uint64_t after, cluster_change_handler handler,
                                               void (*on_gap)(uint64_t changes, void *context), void *context)
{
        cluster_wake(changes->cluster); /* the event loop will call changes_take() */
        return subscriptions_add(&changes->subscriptions, after, handler, on_gap, context);
}

static void on_last_unsubscribed(void *context)
{
        struct changes *changes = context;

        close_watch(changes);
        changes->gap_after = NO_INDEX;
        changes->is_in_outage = false;
        changes->is_watch_in_outage = false;
}

struct changes *changes_new(struct cluster *cluster)
{
        struct changes *changes = alloc_zeroed(1, sizeof(*changes));

        changes->cluster = cluster;
        changes->subscriptions = (struct subscriptions){ .on_empty = on_last_unsubscribed, .context = changes };
        changes->state = WATCH_CLOSED;
        return changes;
}

void changes_free(struct changes *changes)
{
        subscriptions_end_all(&changes->subscriptions);
        free(changes);
}

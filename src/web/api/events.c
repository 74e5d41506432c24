/* events.c - /v1/events sends the changes of locks to a client, as server-sent events.
 *
 * Each client is a listener, for which cluster/changes.c calls on_change. The id of an event is a log index. A client
 * that reconnects sends its last id, and the stream resumes there. If it cannot, the event "anew" tells the client to
 * read the list of locks again.
 *
 * With ?per_second=N, a client gets at most N changes a second. The event "skipped" then says how many were left
 * out. */
#include <inttypes.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "base/parse.h"
#include "base/text.h"
#include "format/client_id.h"
#include "format/rule.h"
#include "net/loop.h"
#include "report/json.h"
#include "web/api/routes.h"
#include "web/cluster/cluster.h"
#include "web/limits.h"

#define SECOND_MS 1000

struct listener {
        struct server_stream *stream;
        struct cluster_subscription *subscription;
        bool wants_keys;                         /* of dlock-redis */
        bool wants_internal;                     /* dlock's own locks */
        uint64_t per_second;                     /* UINT64_MAX: all changes */
        uint64_t second_began_ms, sent, skipped; /* in the second that began then */
        struct loop_source *timer;               /* calls send_skipped_count */
        char prefix[];                           /* of the names of locks */
};

static void listener_free(void *context)
{
        struct listener *listener = context;

        cluster_unsubscribe(listener->subscription);
        loop_source_free(listener->timer);
        free(listener);
}

static void send_object(struct listener *listener, const char *event, uint64_t after, struct json_object *object)
{
        char id[24];

        (void)snprintf(id, sizeof(id), "%" PRIu64, after);
        server_stream_send(
                listener->stream, event, after ? id : NULL,
                json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE));
        (void)json_object_put(object);
}

static void send_skipped_count(void *context, _unused_ uint32_t events)
{
        struct listener *listener = context;

        if (listener->skipped > 0)
                send_object(listener, "skipped", 0, JSON_OBJECT(JSON_NUMBER("changes", listener->skipped)));
        listener->skipped = 0;
}

/* Counts a change as sent, and returns true. If enough were sent in this second, it counts the change as skipped. */
static bool admit_change(struct listener *listener)
{
        uint64_t now = clock_monotonic_ms();

        if (now - listener->second_began_ms >= SECOND_MS) {
                listener->second_began_ms = now;
                listener->sent = 0;
        }
        if (listener->sent < listener->per_second) {
                listener->sent++;
                return true;
        }
        if (listener->skipped++ == 0)
                loop_timer_set(listener->timer, listener->second_began_ms + SECOND_MS);
        return false;
}

static void on_change(const struct dlock_change *change, void *context)
{
        struct listener *listener = context;
        bool is_anew = change->kind == DLOCK_CHANGE_ANEW;

        if ((!listener->wants_keys && rule_is_redis_key(change->lock)) ||
            (!listener->wants_internal && rule_is_reserved(change->lock)) ||
            (!is_anew && !text_after(change->lock, listener->prefix)))
                return;
        if (!is_anew && !admit_change(listener))
                return;
        struct json_object *object = tool_json_change(change);
        JSON_ADD(object, JSON_BOOL("owner_generated", change->owner && client_id_is_generated(change->owner)));
        send_object(listener, is_anew ? "anew" : "change", change->after, object);
}

static void on_gap_in_watch(uint64_t changes, void *context)
{
        struct listener *listener = context;

        if (listener->skipped == 0)
                loop_timer_set(listener->timer, clock_monotonic_ms() + SECOND_MS);
        listener->skipped += changes;
}

void events_answer(struct server_request *request)
{
        const char *prefix = server_query(request, "prefix") ?: "", *per_second = server_query(request, "per_second");
        const char *keys = server_query(request, "keys"), *internal = server_query(request, "internal");
        const char *last_id = server_header(request, "Last-Event-ID") ?: server_query(request, "after");
        uint64_t rate = UINT64_MAX, after = 0;
        bool wants_keys = true, wants_internal = true;

        if ((keys && !parse_bool(keys, &wants_keys)) || (internal && !parse_bool(internal, &wants_internal))) {
                server_problem(request, 400, "bad-query", "keys and internal must be 1 or 0.");
                return;
        }
        if (per_second && (!parse_u64(per_second, &rate) || rate == 0)) {
                server_problem(request, 400, "bad-query", "per_second must be a number above 0.");
                return;
        }
        /* Without a valid id, "after" stays 0, and the subscription begins at the present. */
        (void)parse_u64(last_id ? last_id : "", &after);
        struct listener *listener = alloc_zeroed(1, sizeof(*listener) + strlen(prefix) + 1);
        *listener = (struct listener){ .per_second = rate, .wants_keys = wants_keys, .wants_internal = wants_internal };
        (void)strcpy(listener->prefix, prefix);
        if (loop_add_timer(request->loop, send_skipped_count, listener, &listener->timer) < 0)
                abort();
        listener->stream = server_stream_open(request, listener_free, listener);
        if (!listener->stream) {
                listener_free(listener);
                return;
        }
        /* All listeners share one watch of the cluster. Under high load, that watch leaves changes out, but only if
         * each listener has a handler for such gaps. A listener gets one if it wants just a small sample of all locks
         * anyway. */
        listener->subscription = cluster_subscribe(
                request->cluster, after, on_change,
                rate <= WEB_CHANGES_PER_SECOND && !*listener->prefix ? on_gap_in_watch : NULL, listener);
}

/* events.c - /v1/events sends the changes of locks to a client, as server-sent events.
 *
 * Each client is a listener, for which cluster/changes.c calls on_change. The id of an event is a log index. A client
 * that reconnects sends its last id, and the stream resumes there. If it cannot, the event "anew" tells the client to
 * read the list of locks again. The event "unknown" says that the node is down or cut off, until the next "anew".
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
#define NO_LIMIT UINT64_MAX
#define NO_ID 0

/* Which changes a client wants. */
struct filter {
        bool wants_keys;     /* also the keys of dlock-redis, each of which is a lock */
        bool wants_internal; /* also dlock's own locks */
        uint64_t per_second;
};

/* Its stream owns it, and calls listener_free() when the connection ends. */
struct listener {
        struct server_stream *stream;
        struct cluster_subscription *subscription;

        uint64_t second_began_ms;
        uint64_t sent;             /* in that second */
        uint64_t skipped;          /* since the last event "skipped" */
        struct loop_source *timer; /* is set by the first skipped change, and sends that event */

        struct filter filter;
        char prefix[]; /* of the names of the wanted locks */
};

static void listener_free(void *context)
{
        struct listener *listener = context;

        cluster_unsubscribe(listener->subscription);
        loop_source_free(listener->timer);
        free(listener);
}

/* --- events --- */

/* Frees the object. "after" is the index at which the client can resume, or NO_ID. */
static void send_object(struct listener *listener, const char *event, uint64_t after, struct json_object *object)
{
        const char *text =
                json_object_to_json_string_ext(object, JSON_C_TO_STRING_PLAIN | JSON_C_TO_STRING_NOSLASHESCAPE);
        char id[24];

        (void)snprintf(id, sizeof(id), "%" PRIu64, after);
        server_stream_send(listener->stream, event, after == NO_ID ? NULL : id, text);
        (void)json_object_put(object);
}

static void send_skipped_count(void *context, _unused_ uint32_t events)
{
        struct listener *listener = context;

        if (listener->skipped > 0)
                send_object(listener, "skipped", NO_ID, JSON_OBJECT(JSON_NUMBER("changes", listener->skipped)));
        listener->skipped = 0;
}

static bool wants_lock(const struct listener *listener, const char *lock)
{
        if (!listener->filter.wants_keys && rule_is_redis_key(lock))
                return false;
        if (!listener->filter.wants_internal && rule_is_reserved(lock))
                return false;

        return text_after(lock, listener->prefix) != NULL;
}

static void send_change(struct listener *listener, const char *event, const struct dlock_change *change)
{
        struct json_object *object = tool_json_change(change);

        JSON_ADD(object, JSON_BOOL("owner_generated", change->owner && client_id_is_generated(change->owner)));
        send_object(listener, event, change->after, object);
}

static void send_or_skip_change(struct listener *listener, const struct dlock_change *change)
{
        const uint64_t now_ms = clock_monotonic_ms();

        if (now_ms - listener->second_began_ms >= SECOND_MS) {
                listener->second_began_ms = now_ms;
                listener->sent = 0;
        }

        if (listener->sent < listener->filter.per_second) {
                listener->sent++;
                send_change(listener, "change", change);
                return;
        }

        if (listener->skipped == 0)
                loop_timer_set(listener->timer, listener->second_began_ms + SECOND_MS);
        listener->skipped++;
}

static void on_change(const struct dlock_change *change, void *context)
{
        struct listener *listener = context;

        /* These name no lock, and no client may miss them. */
        if (change->kind == DLOCK_CHANGE_ANEW || change->kind == DLOCK_CHANGE_UNKNOWN) {
                send_change(listener, dlock_change_name(change->kind), change);
                return;
        }

        if (wants_lock(listener, change->lock))
                send_or_skip_change(listener, change);
}

/* All listeners share one watch of the cluster. Under high load, that watch leaves changes out, but only if each
 * listener accepts such gaps. A listener does if it wants just a small sample of all locks anyway. */
static bool accepts_gaps(const struct listener *listener)
{
        return listener->filter.per_second <= WEB_CHANGES_PER_SECOND && listener->prefix[0] == '\0';
}

static void on_gap_in_watch(uint64_t changes, void *context)
{
        struct listener *listener = context;

        if (listener->skipped == 0)
                loop_timer_set(listener->timer, clock_monotonic_ms() + SECOND_MS);
        listener->skipped += changes;
}

/* --- the request --- */

/* Returns false if the query has an invalid value for this key. Without a value, *flag keeps its default. */
static bool read_flag(const struct server_request *request, const char *key, bool *flag)
{
        const char *text = server_query(request, key);

        return !text || parse_bool(text, flag);
}

/* Returns what is wrong with the query, or NULL. */
static const char *read_filter(const struct server_request *request, struct filter *filter)
{
        const char *per_second = server_query(request, "per_second");

        *filter = (struct filter){ .wants_keys = true, .wants_internal = true, .per_second = NO_LIMIT };

        if (!read_flag(request, "keys", &filter->wants_keys) ||
            !read_flag(request, "internal", &filter->wants_internal))
                return "keys and internal must be 1 or 0.";
        if (per_second && (!parse_u64(per_second, &filter->per_second) || filter->per_second == 0))
                return "per_second must be a number above 0.";

        return NULL;
}

/* Without a valid id, this returns NO_ID, and the stream begins at the present. */
static uint64_t read_last_id(const struct server_request *request)
{
        const char *text = server_header(request, "Last-Event-ID");
        uint64_t id = NO_ID;

        if (!text)
                text = server_query(request, "after");
        if (text)
                (void)parse_u64(text, &id);

        return id;
}

static struct listener *listener_new(struct loop *loop, struct filter filter, const char *prefix)
{
        struct listener *listener = alloc_zeroed(1, sizeof(*listener) + strlen(prefix) + 1);

        listener->filter = filter;
        (void)strcpy(listener->prefix, prefix);
        if (loop_add_timer(loop, send_skipped_count, listener, &listener->timer) < 0)
                abort();

        return listener;
}

void events_answer(struct server_request *request)
{
        const char *prefix = server_query(request, "prefix");
        const uint64_t last_id = read_last_id(request);
        struct filter filter;

        const char *problem = read_filter(request, &filter);
        if (problem) {
                server_problem(request, 400, "bad-query", problem);
                return;
        }

        struct listener *listener = listener_new(request->loop, filter, prefix ? prefix : "");

        listener->stream = server_stream_open(request, listener_free, listener);
        if (!listener->stream) {
                listener_free(listener); /* there are too many streams, and the client has its refusal */
                return;
        }

        listener->subscription = cluster_subscribe(request->cluster, last_id, on_change,
                                                   accepts_gaps(listener) ? on_gap_in_watch : NULL, listener);
}

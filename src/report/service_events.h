/* service_events.h - the last moves, restarts and outages of a service, and their causes (ADD-ONS.md V50 to V52).
 *
 * An "event" lasts from the moment at which the service ceases to work until it works again, on whichever host. The
 * cluster stores no events. They follow from the history of the service's lock (service_replay.h), so each host finds
 * the same ones. */
#pragma once

#include "format/service_state.h"
#include "report/reader.h"

struct service;
struct json_object;

/* As many as the runs of a job. */
constexpr size_t SERVICE_EVENTS_MAX = LIMIT_JOB_RUNS;

enum service_event_kind {
        SERVICE_EVENT_OUTAGE, /* it has recovered without a new start, or is still down */
        SERVICE_EVENT_RESTART,
        SERVICE_EVENT_MOVE,
};

/* A host is "" if the history does not name it. */
struct service_event {
        enum service_event_kind kind;
        uint64_t wall_ms;   /* when the cluster learned that the service was down */
        uint64_t down_ms;   /* from then until its end, or until now */
        bool began_earlier; /* its holder fell silent, so the service was down before wall_ms */
        uint64_t end_index; /* the log entry with which it worked again; 0: it is still down */
        char from[LIMIT_HOST_BYTES + 1], to[LIMIT_HOST_BYTES + 1];

        enum service_cause cause;
        char host[LIMIT_HOST_BYTES + 1];  /* where the cause was seen */
        char detail[SERVICE_STATE_BYTES]; /* for people, such as "signal 9" or the reason of a drain; may be "" */
};

struct service_events {
        struct service_event all[SERVICE_EVENTS_MAX]; /* oldest first */
        size_t count;
        size_t omitted;         /* older ones, for which there was no room */
        uint64_t since_wall_ms; /* of the oldest entry that the node has about the service; 0: it has none */
};

/* Returns true for the events that the list shall have. */
typedef bool service_event_filter(const struct service_event *event, const void *context);

/* The service must have been read. filter may be nullptr. A lock that several hosts can hold at once has no events.
 * Returns false if a request fails. */
bool service_events_read(struct report_reader *reader, const struct service *service, service_event_filter *filter,
                         const void *context, struct service_events *ret_events);

/* --- service_event_words.c. The texts are phrases or constants --- */

/* Returns true if a fault has caused the event. */
bool service_event_is_unplanned(const struct service_event *event);
/* Returns true if that fault was not one of the service, but of the host or hold unit that had its lock. */
bool service_event_has_lost_holder(const struct service_event *event);
/* If an event has two causes, it shows the one with the higher weight. */
unsigned service_cause_weigh(enum service_cause cause);

const char *service_event_name_kind(const struct service_event *event);
/* "web1 to web2", or "web1" */
const char *service_event_name_hosts(const struct service_event *event);
/* "12 s", "over 12 s", "a moment" or "12 s so far" */
const char *service_event_name_downtime(const struct service_event *event);
/* "web1 was drained: new disk" */
const char *service_event_explain(const struct service_event *event);

/* Adds "events", newest first, and "events_since_wall_ms". */
void service_events_add_json(struct json_object *object, const struct service_events *events);

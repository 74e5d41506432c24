/* service_event_words.c - what each cause of an event means, and the words and JSON for events. */
#include "report/json.h"
#include "report/service_events.h"
#include "report/words.h"

/* An event can have several causes. In a drain, for example, the units stop before the holder says why. A fault
 * outweighs a plan, so that a drain after a crash does not hide the crash. */
enum weight {
        WEIGHT_NONE,
        WEIGHT_SYMPTOM,
        WEIGHT_PLAN,
        WEIGHT_RELAPSE, /* from here on, the event is unplanned */
        WEIGHT_FAULT,
        WEIGHT_LOSS,
};

/* The sentence has the host between its two parts. */
static const struct {
        enum weight weight;
        const char *before, *after;
} causes[SERVICE_CAUSES] = {
        [CAUSE_UNKNOWN] = { WEIGHT_NONE, "", " gave it up, and named no cause" },
        [CAUSE_SYSTEMD] = { WEIGHT_SYMPTOM, "systemd stopped or restarted it on ", "" },
        [CAUSE_DRAIN] = { WEIGHT_PLAN, "", " was drained" },
        [CAUSE_MOVE] = { WEIGHT_PLAN, "\"service move\" or --prefer took it from ", "" },
        [CAUSE_STOP] = { WEIGHT_PLAN, "\"service stop\" stopped it on ", "" },
        [CAUSE_SHUTDOWN] = { WEIGHT_PLAN, "", " shut down or rebooted" },
        [CAUSE_REBOOT] = { WEIGHT_PLAN, "", " had its turn of dlock-reboot" },
        [CAUSE_HOLD_STOPPED] = { WEIGHT_PLAN, "its hold unit was stopped on ", "" },
        [CAUSE_BROKEN] = { WEIGHT_PLAN, "an operator took the lock from ", "" },
        [CAUSE_ENDED] = { WEIGHT_RELAPSE, "it was off on ", ", so dlock started it again" },
        [CAUSE_CRASH] = { WEIGHT_FAULT, "it crashed on ", "" },
        [CAUSE_FAILING] = { WEIGHT_FAULT, "it was failing on ", "" },
        [CAUSE_UNHEALTHY] = { WEIGHT_FAULT, "it was unhealthy on ", "" },
        [CAUSE_HOLD_KILLED] = { WEIGHT_LOSS, "its hold unit hung or was killed on ", "" },
        [CAUSE_CUT_OFF] = { WEIGHT_LOSS, "", " could not reach a majority in time" },
        [CAUSE_EXPIRED] = { WEIGHT_LOSS, "", " stopped renewing its lease" },
};

unsigned service_cause_weigh(enum service_cause cause)
{
        return causes[cause].weight;
}

bool service_event_is_unplanned(const struct service_event *event)
{
        return causes[event->cause].weight >= WEIGHT_RELAPSE;
}

bool service_event_has_lost_holder(const struct service_event *event)
{
        return causes[event->cause].weight == WEIGHT_LOSS;
}

const char *service_event_name_kind(const struct service_event *event)
{
        static const char *const names[] = {
                [SERVICE_EVENT_OUTAGE] = "outage",
                [SERVICE_EVENT_RESTART] = "restart",
                [SERVICE_EVENT_MOVE] = "move",
        };

        return names[event->kind];
}

static const char *name_host(const char *host)
{
        return host[0] != '\0' ? host : "an earlier host";
}

const char *service_event_name_hosts(const struct service_event *event)
{
        if (event->kind == SERVICE_EVENT_MOVE)
                return phrase("%s to %s", name_host(event->from), name_host(event->to));
        return name_host(event->from);
}

const char *service_event_name_downtime(const struct service_event *event)
{
        /* systemd has restarted it between two looks of the supervisor. */
        if (event->down_ms == 0 && !event->began_earlier)
                return "a moment";

        const char *duration = phrase("%s%s", event->began_earlier ? "over " : "", words_duration(event->down_ms));

        return event->end_index == 0 ? phrase("%s so far", duration) : duration;
}

const char *service_event_explain(const struct service_event *event)
{
        const char *sentence =
                phrase("%s%s%s", causes[event->cause].before, name_host(event->host), causes[event->cause].after);

        return event->detail[0] != '\0' ? phrase("%s: %s", sentence, event->detail) : sentence;
}

static struct json_object *describe_event(const struct service_event *event)
{
        PHRASE_SCOPE;

        return JSON_OBJECT(
                JSON_STRING("kind", service_event_name_kind(event)), JSON_NUMBER("wall_ms", event->wall_ms),
                JSON_TEXT("from", event->from), JSON_TEXT("to", event->to), JSON_NUMBER("down_ms", event->down_ms),
                JSON_BOOL("began_earlier", event->began_earlier), JSON_BOOL("over", event->end_index != 0),
                JSON_STRING("cause", service_cause_name(event->cause)), JSON_TEXT("host", event->host),
                JSON_TEXT("detail", event->detail), JSON_BOOL("unplanned", service_event_is_unplanned(event)),
                JSON_STRING("text", service_event_explain(event)));
}

void service_events_add_json(struct json_object *object, const struct service_events *events)
{
        struct json_object *list = json_object_new_array();

        for (size_t i = events->count; i-- > 0;)
                (void)json_object_array_add(list, describe_event(&events->all[i]));
        JSON_ADD(object, { "events", list }, JSON_TOKEN("events_since_wall_ms", events->since_wall_ms));
}

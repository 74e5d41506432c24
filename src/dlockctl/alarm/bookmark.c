#include "bookmark.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "report/report.h"

constexpr uint64_t HOUR_MS = 3'600'000;
constexpr uint64_t DAY_MS = 24 * HOUR_MS;
/* So many messages of a series do not wait. */
constexpr uint64_t PROMPT_MESSAGES = 3;

/* --- the text --- */

const char *bookmark_format(const struct bookmark *bookmark)
{
        return phrase("index=%" PRIu64 " sent=%" PRIu64 " messages=%" PRIu64 " causes=%u", bookmark->index,
                      bookmark->sent_wall_ms, bookmark->messages, bookmark->causes);
}

static uint64_t read_number(const char *text, const char *key)
{
        const char *field = strstr(text, key);

        return field ? strtoull(field + strlen(key), nullptr, 10) : 0;
}

struct bookmark bookmark_parse(const char *text)
{
        return (struct bookmark){
                .index = read_number(text, "index="),
                .sent_wall_ms = read_number(text, "sent="),
                .messages = read_number(text, "messages=") & UINT32_MAX,
                .causes = (unsigned)read_number(text, "causes="),
        };
}

/* --- the rules --- */

bool bookmark_lacks(const struct bookmark *bookmark, const struct service_event *event, uint64_t now_wall_ms)
{
        /* An outage that lasts, or that needed no new start, is left to the list of problems. */
        if (event->kind == SERVICE_EVENT_OUTAGE || !service_event_is_unplanned(event))
                return false;
        if (bookmark->index != 0)
                return event->end_index > bookmark->index;
        /* A new alarm must not tell the whole past. */
        return time_between(event->wall_ms + event->down_ms, now_wall_ms) < DAY_MS;
}

static unsigned collect_causes(const struct service_events *events)
{
        unsigned causes = 0;

        for (size_t i = 0; i < events->count; i++)
                causes |= 1U << events->all[i].cause;
        return causes;
}

/* After the third message of a series, the next one waits for 1 h, and later ones for 2, 4, 8, 16 and 24 h. So a
 * service that crashes all the time causes 7 messages on its first day, and then one a day. */
static uint64_t find_pause_ms(uint64_t messages)
{
        if (messages < PROMPT_MESSAGES)
                return 0;

        const uint64_t doublings = MIN(messages - PROMPT_MESSAGES, UINT64_C(5));

        return MIN(HOUR_MS << doublings, DAY_MS);
}

static bool has_lost_holder(const struct service_events *events)
{
        for (size_t i = 0; i < events->count; i++)
                if (service_event_has_lost_holder(&events->all[i]))
                        return true;
        return false;
}

bool bookmark_is_due(const struct bookmark *bookmark, const struct service_events *untold, bool has_told_problem,
                     uint64_t now_wall_ms)
{
        if (untold->count == 0)
                return false;
        /* The next message about that problem takes them along. */
        if (has_told_problem && !has_lost_holder(untold))
                return false;
        /* A power cut must not wait because the service has crashed all night. */
        if ((collect_causes(untold) & ~bookmark->causes) != 0)
                return true;
        /* A clock that was wrong must not hold messages back for years. */
        if (bookmark->sent_wall_ms > now_wall_ms + HOUR_MS)
                return true;
        return time_between(bookmark->sent_wall_ms, now_wall_ms) >= find_pause_ms(bookmark->messages);
}

struct bookmark bookmark_advance(const struct bookmark *bookmark, const struct service_events *untold,
                                 uint64_t now_wall_ms)
{
        const bool was_calm =
                untold->omitted == 0 && time_between(bookmark->sent_wall_ms, untold->all[0].wall_ms) >= DAY_MS;
        const struct bookmark series = was_calm ? (struct bookmark){} : *bookmark;

        return (struct bookmark){
                .index = untold->all[untold->count - 1].end_index,
                .sent_wall_ms = now_wall_ms,
                .messages = series.messages + 1,
                .causes = series.causes | collect_causes(untold),
        };
}

/* Without a bookmark, the events of one day are told. The second day allows for clocks that differ. */
bool bookmark_is_obsolete(const struct bookmark *bookmark, uint64_t now_wall_ms)
{
        return time_between(bookmark->sent_wall_ms, now_wall_ms) >= 2 * DAY_MS;
}

#include "report/service_events.h"

#include "base/os/clock.h"
#include "report/service_replay.h"
#include "report/services.h"

static bool has_shared_lock(const struct service_hosts *hosts)
{
        for (size_t i = 0; i < hosts->count; i++)
                if (hosts->all[i].slots > 1)
                        return true;
        return false;
}

/* A page has the entries, and apart from them the grants that they have caused. Both are in the order of the log. */
static void replay_page(struct service_replay *replay, const struct dlock_answer *page)
{
        const struct dlock_change *grant = page->changes;

        for (size_t i = 0; i < page->count; i++) {
                const struct dlock_event *entry = &page->events[i];

                service_replay_entry(replay, entry, dlock_answer_requester(page, i));
                for (; grant && grant->index == entry->index; grant++)
                        service_replay_grant(replay, entry, grant);
        }
}

bool service_events_read(struct report_reader *reader, const struct service *service, service_event_filter *filter,
                         const void *context, struct service_events *ret_events)
{
        const struct dlock_answer *page = &reader->answer;
        struct dlock_request request = { .operation = DLOCK_OP_HISTORY, .lock = service->lock, .exact = true };
        struct service_replay replay = { .events = ret_events, .filter = filter, .context = context };

        *ret_events = (struct service_events){};
        if (has_shared_lock(&service->holders) || has_shared_lock(&service->next))
                return true;
        while (reader_ask_for_yes(reader, request)) {
                replay_page(&replay, page);
                if (!page->more || page->next_after <= request.after_index) {
                        service_replay_finish(&replay, service->holders.count > 0 ? service->holders.all : nullptr,
                                              clock_wall_ms());
                        return true;
                }
                request.after_index = page->next_after;
        }
        return false;
}

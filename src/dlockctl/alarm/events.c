#include "events.h"

#include <string.h>

#include "base/alloc.h"
#include "base/id128.h"
#include "base/os/clock.h"
#include "base/os/random.h"
#include "base/sanitize.h"
#include "dlockctl/script.h"
#include "message.h"
#include "report/words.h"
#include "told.h"

/* A message names so many events of each service, and counts the earlier ones. */
constexpr size_t EVENTS_NAMED_MAX = 10;

/* --- finding --- */

static const struct told *find_record(const struct told_list *told, const char *service)
{
        for (size_t i = 0; i < told->bookmark_count; i++)
                if (strcmp(told->bookmarks[i].subject, service) == 0)
                        return &told->bookmarks[i];
        return nullptr;
}

/* A warning about the setup can last for weeks, and says nothing of crashes. */
static bool has_told_problem(const struct told_list *told, const char *service)
{
        for (size_t i = 0; i < told->count; i++)
                if (told->all[i].topic == TOPIC_SERVICE && strcmp(told->all[i].subject, service) == 0)
                        return (told->all[i].harms & HARM_DEGREES) != 0;
        return false;
}

static bool is_untold(const struct service_event *event, const void *bookmark)
{
        return bookmark_lacks(bookmark, event, clock_wall_ms());
}

void event_news_find(const struct tool *tool, const struct changes *changes, struct event_news *news)
{
        const struct problems *problems = changes->problems;
        struct report_reader reader = { .dlock = tool->dlock };

        if (!problems->seen[TOPIC_SERVICE])
                return;
        for (size_t i = 0; i < problems->services->count; i++) {
                const struct service *service = &problems->services->all[i];
                struct untold_events untold = { .service = service->name,
                                                .record = find_record(&changes->told, service->name) };

                if (untold.record)
                        untold.bookmark = bookmark_parse(untold.record->report);
                /* The cause may be a disk that hangs, and each further search would then wait too. */
                if (!service_events_read(&reader, service, is_untold, &untold.bookmark, &untold.events)) {
                        tool_warn("warning: cannot read the history of %s: %s", service->name, reader.answer.reason);
                        return;
                }
                if (untold.events.count == 0)
                        continue;
                news->is_due |= bookmark_is_due(&untold.bookmark, &untold.events,
                                                has_told_problem(&changes->told, service->name), clock_wall_ms());
                ARRAY_RESERVE(news->all, news->capacity, news->count + 1);
                news->all[news->count++] = untold;
        }
}

void event_news_done(struct event_news *news)
{
        free(news->all);
        *news = (struct event_news){};
}

/* --- recording --- */

/* The service is read back from the note. So if it is too long for the name, a random text replaces it. */
static const char *name_record(const char *program_lock, const char *service)
{
        const char *name = phrase("%s" BOOKMARK_FOLDER "%s", program_lock, service);
        char random[ID128_TEXT_BYTES];

        if (strlen(name) <= DLOCK_NAME_MAX)
                return name;
        return phrase("%s" BOOKMARK_FOLDER "%s", program_lock, id128_format(id128_random(), random));
}

static int record_events(const struct tool *tool, const char *program_lock, const struct untold_events *untold)
{
        const struct bookmark bookmark = bookmark_advance(&untold->bookmark, &untold->events, clock_wall_ms());
        const struct dlock_request acquire = { .operation = DLOCK_OP_PREEMPT,
                                               .lock = name_record(program_lock, untold->service),
                                               .note = untold->service,
                                               .state = bookmark_format(&bookmark) };
        struct dlock_answer answer;

        if (untold->record)
                return told_replace_state(tool, untold->record, acquire.state);
        return tool_request(tool, &acquire, &answer);
}

int event_news_record(const struct tool *tool, const char *program_lock, const struct event_news *news)
{
        int code = EXIT_YES;

        for (size_t i = 0; code == EXIT_YES && i < news->count; i++)
                code = record_events(tool, program_lock, &news->all[i]);
        return code;
}

static bool is_in_use(const struct event_news *news, const struct told *record)
{
        for (size_t i = 0; i < news->count; i++)
                if (news->all[i].record == record)
                        return true;
        return false;
}

int event_news_tidy(const struct tool *tool, const struct changes *changes, const struct event_news *news)
{
        int code = EXIT_YES;

        for (size_t i = 0; code == EXIT_YES && i < changes->told.bookmark_count; i++) {
                const struct told *record = &changes->told.bookmarks[i];
                const struct bookmark bookmark = bookmark_parse(record->report);

                if (bookmark_is_obsolete(&bookmark, clock_wall_ms()) && !is_in_use(news, record))
                        code = told_forget(tool, record);
        }
        return code;
}

/* --- words --- */

static const char *describe_event(const char *service, const struct service_event *event)
{
        const char *what = event->kind == SERVICE_EVENT_MOVE ? "has moved from" : "was restarted on";
        char *sentence = phrase("The service %s %s %s: %s", service, what, service_event_name_hosts(event),
                                service_event_explain(event));

        sanitize_text(sentence);
        return sentence;
}

const char *event_news_write_subject(const struct event_news *news, size_t *ret_count)
{
        const struct untold_events *latest = &news->all[0];

        *ret_count = 0;
        for (const struct untold_events *untold = news->all; untold < news->all + news->count; untold++) {
                *ret_count += untold->events.count + untold->events.omitted;
                if (untold->events.all[untold->events.count - 1].end_index >
                    latest->events.all[latest->events.count - 1].end_index)
                        latest = untold;
        }
        return describe_event(latest->service, &latest->events.all[latest->events.count - 1]);
}

static void write_service(const struct untold_events *untold, char **text)
{
        const struct service_events *events = &untold->events;
        const size_t first = events->count - MIN(events->count, EVENTS_NAMED_MAX);

        if (first + events->omitted > 0)
                phrase_add(text, "The service %s was moved or restarted %zu times. These are the last %zu.\n",
                           untold->service, events->count + events->omitted, EVENTS_NAMED_MAX);
        for (const struct service_event *event = events->all + first; event < events->all + events->count; event++)
                phrase_add(text, "%s\n  When: %s, down for %s\n", describe_event(untold->service, event),
                           message_write_time(event->wall_ms), service_event_name_downtime(event));
        phrase_add(text, "  Next step: dlockctl service status %s\n", words_quote(untold->service));
}

/* If a host with many services dies, all of them move. */
void event_news_write_text(const struct event_news *news, char **text)
{
        size_t named = 0, i = 0;

        for (; i < news->count && named < MESSAGE_NAMED_MAX; i++) {
                write_service(&news->all[i], text);
                named += MIN(news->all[i].events.count, EVENTS_NAMED_MAX);
        }
        if (i < news->count)
                phrase_add(text, "More services were moved or restarted: %zu. See: dlockctl service status\n",
                           news->count - i);
}

#include "news.h"

#include <poll.h>

#include "base/os/clock.h"
#include "dlockctl/jobs_read.h"
#include "told.h"

/* After "dlockctl service start", the holds ask for their lock within four seconds, or later on a busy host. */
#define SERVICE_START_MS 15000
/* A program needs time to notice that the cause of its trouble has gone. An idle gateway is the slowest, with 30 s. */
#define TROUBLE_MS 35000
#define CONFIRM_POLL_MS 500

/* Each message repeats the open problems, so the time to a reminder counts from the last message of any kind. That
 * message is the last success of the program's job, and job->unsuccessful_ms is the time since then. */
static bool is_reminder_due(const struct told_list *told, const struct job *job)
{
        const uint64_t sent_wall_ms = job->succeeded_wall_ms; /* 0: no message is known */
        uint64_t newest_wall_ms = 0;

        for (size_t i = 0; i < told->count; i++)
                newest_wall_ms = MAX(newest_wall_ms, told->all[i].wall_ms);
        /* A wrong clock does little harm here, because the wait is always between about a day and a week. */
        const uint64_t told_for_ms = time_between(newest_wall_ms, sent_wall_ms);

        return sent_wall_ms == 0 || job->unsuccessful_ms >= changes_reminder_ms(told_for_ms);
}

int news_find(const struct sender *sender, struct news *news)
{
        struct changes *changes = &news->changes;
        const struct problems *problems = problem_cache_get(sender->cache);
        struct job job = { .run_count = 0 };

        *changes = (struct changes){ .problems = problems, .program = sender->program };
        int code = told_clean_and_read(sender->tool, sender->lock, problems->members ?: &members_none, &changes->told);
        if (code != EXIT_YES)
                return code;
        changes_find(changes);

        const bool may_need_reminder = !changes_exist(changes) && changes->counts[CHANGE_LASTS] > 0;
        if (!may_need_reminder) {
                news->is_due = changes_exist(changes);
                return EXIT_YES;
        }
        code = jobs_read_one(sender->tool, sender->lock, /* consistent= */ false, &job);
        if (code != EXIT_YES)
                return code;
        news->is_due = is_reminder_due(&changes->told, &job);
        return EXIT_YES;
}

/* Two kinds of new problems may be false alarms, so they are announced only if they outlast a wait (ADD-ONS.md N5).
 * Returns the length of that wait. */
static uint64_t find_confirm_ms(const struct changes *changes)
{
        uint64_t patience_ms = 0;

        for (const struct change *item = changes->items; item < changes->items + changes->count; item++) {
                /* A host may still report a trouble whose cause has just gone. This is the longer wait. */
                if (item->kind == CHANGE_BEGAN && item->problem->topic == TOPIC_HOST)
                        return TROUBLE_MS;
                /* No host asks for a service's lock, so only local files show that it should run (is_local). That is
                 * normal just after its start. */
                if (item->kind == CHANGE_BEGAN && item->problem->is_local)
                        patience_ms = SERVICE_START_MS;
        }
        return patience_ms;
}

int news_find_confirmed(const struct sender *sender, struct news *news)
{
        const uint64_t begin_ms = clock_monotonic_ms();

        for (;;) {
                problem_cache_drop(sender->cache);
                const int code = news_find(sender, news);
                if (code != EXIT_YES)
                        return code;
                if (clock_monotonic_ms() - begin_ms >= find_confirm_ms(&news->changes))
                        return EXIT_YES;
                news_done(news);
                (void)poll(NULL, 0, CONFIRM_POLL_MS);
        }
}

void news_add_events(const struct sender *sender, struct news *news)
{
        event_news_find(sender->tool, &news->changes, &news->events);
        news->is_due |= news->events.is_due;
}

void news_done(struct news *news)
{
        event_news_done(&news->events);
        changes_done(&news->changes);
}

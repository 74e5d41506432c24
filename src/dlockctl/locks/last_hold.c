/* last_hold.c - finds in the log who has last held a lock, and when.
 *
 * The log can be read only forwards, in pages. So this reads ever longer ends of the log, until one has an event of the
 * lock. In the last page with such events, it looks for the end of a hold, and then for its beginning. */
#include "last_hold.h"

#include <string.h>

#include "base/text.h"
#include "dlockctl/user_text.h"

/* The search begins with this many of the newest entries, and goes back in steps that grow by this factor. */
#define NEWEST_ENTRIES 1000
#define GROWTH 32

/* Reads the last page of entries about the lock, up to index. False: there is none. */
static bool read_last_page(const struct tool *tool, const char *lock, uint64_t index, struct dlock_answer *ret_answer)
{
        for (uint64_t width = NEWEST_ENTRIES;; width *= GROWTH) {
                uint64_t begin = index - MIN(width, index), after = begin;
                uint64_t found = UINT64_MAX; /* where the last page with entries begins */

                do {
                        if (dlock_history(tool->dlock, lock, after, 0, ret_answer) < 0 ||
                            ret_answer->outcome != DLOCK_YES)
                                return false;
                        found = ret_answer->count > 0 ? after : found;
                        after = ret_answer->next_after;
                } while (ret_answer->more);
                /* If empty pages have followed that page, it must be read again. */
                if (found != UINT64_MAX)
                        return ret_answer->count > 0 ||
                               (dlock_history(tool->dlock, lock, found, 0, ret_answer) == 0 && ret_answer->count > 0);
                if (begin == 0)
                        return false;
        }
}

static bool ends_hold(const struct dlock_event *event)
{
        return TEXT_IS_ONE_OF(event->kind, "release", "expire", "break", "evict") && event->token != 0;
}

/* Finds the event that ended the last hold. If the hold ended with its session, no event names the lock, so this
 * returns the grant instead. */
static const struct dlock_event *find_end(const struct dlock_answer *answer)
{
        for (size_t i = answer->count; i-- > 0;)
                if (ends_hold(&answer->events[i]) || strcmp(answer->events[i].kind, "preempt") == 0)
                        return &answer->events[i];
        return NULL;
}

bool last_hold_find(const struct tool *tool, const char *lock, uint64_t index, struct last_hold *ret_hold)
{
        const struct dlock_event *end, *begin = NULL;
        struct dlock_answer answer;
        struct requester who = { .note = "" };
        const char *client;
        size_t at;

        if (!read_last_page(tool, lock, index, &answer) || !(end = find_end(&answer)))
                return false;
        at = (size_t)(end - answer.events);
        /* A token is the index of the entry that granted the lock, so it leads to the beginning of the hold. But an
         * "expire" has the index of the request. If that request waited, the time of the grant stays unknown. */
        for (size_t i = 0; i <= at; i++)
                if (answer.events[i].index == end->token)
                        begin = &answer.events[i];
        /* The client of the end need not be the holder: it may have broken the hold, or released a fixed lease. */
        client = strcmp(end->kind, "break") != 0 ? end->client : "";
        if (begin && user_text_is_request(begin))
                client = begin->client;
        (void)user_text_find(&answer, at + 1, client, &who);
        *ret_hold = (struct last_hold){ .token = end->token, .until_wall_ms = ends_hold(end) ? end->wall_ms : 0 };
        if (begin && !(strcmp(begin->kind, "wait") == 0 && strcmp(end->kind, "expire") == 0))
                ret_hold->since_wall_ms = begin->wall_ms;
        (void)snprintf(ret_hold->client, sizeof(ret_hold->client), "%s", client);
        (void)snprintf(ret_hold->user, sizeof(ret_hold->user), "%s", who.user);
        (void)snprintf(ret_hold->host, sizeof(ret_hold->host), "%s", who.host);
        return true;
}

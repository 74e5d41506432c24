/* last_hold.c - finds in the log who has last held a lock, and when.
 *
 * This takes the newest event that names a hold. Its token is the index of an earlier event, the "origin" of the
 * hold:
 *
 *   origin                    newest event                  the hold of ann
 *   10 preempt by ann         12 release by ann, token 10   lasted from 10 to 12
 *   11 release by bob         12 release by ann, token 11   lasted from 11 to 12; she had waited for bob
 *   10 wait by ann            12 expire, token 10           ended at 12; the time of its grant is not known
 *   the newest event itself   10 preempt by ann, token 10   began at 10; no event of the lock tells its end
 *
 * The third case arises because an "expire" has the index of the request. In the last, the hold ended with its
 * session. */
#include "last_hold.h"

#include <string.h>

#include "base/text.h"
#include "dlockctl/user_text.h"

/* The search begins with this many of the newest entries, and goes back in steps that grow by this factor. */
#define NEWEST_ENTRIES 1000
#define GROWTH 32

static bool read_page(const struct tool *tool, const char *lock, uint64_t after, struct dlock_answer *ret_page)
{
        return dlock_history(tool->dlock, lock, after, 0, ret_page) == 0 && ret_page->outcome == DLOCK_YES;
}

/* Reads the last page that has events of the lock. Returns false if there is none. The log can be read only
 * forwards, so this reads to its end from ever earlier entries. */
static bool read_last_page(const struct tool *tool, const char *lock, uint64_t newest_index,
                           struct dlock_answer *ret_page)
{
        for (uint64_t width = NEWEST_ENTRIES;; width *= GROWTH) {
                uint64_t after = newest_index - MIN(width, newest_index);
                uint64_t found_after = UINT64_MAX; /* where the last page with events begins; UINT64_MAX: nowhere */

                do {
                        if (!read_page(tool, lock, after, ret_page))
                                return false;
                        if (ret_page->count > 0)
                                found_after = after;
                        after = ret_page->next_after;
                } while (ret_page->more);
                if (ret_page->count > 0)
                        return true;
                /* Empty pages have overwritten the page with events, so it is read again. */
                if (found_after != UINT64_MAX)
                        return read_page(tool, lock, found_after, ret_page);
                if (width >= newest_index)
                        return false;
        }
}

static bool ends_hold(const struct dlock_event *event)
{
        return TEXT_IS_ONE_OF(event->kind, "release", "expire", "break", "evict") && event->token != 0;
}

/* Returns the newest event that ends or grants a hold, or NULL. */
static const struct dlock_event *find_newest(const struct dlock_answer *answer)
{
        for (size_t i = answer->count; i-- > 0;)
                if (ends_hold(&answer->events[i]) || strcmp(answer->events[i].kind, "preempt") == 0)
                        return &answer->events[i];
        return NULL;
}

/* Returns NULL if the origin is not in this page. */
static const struct dlock_event *find_origin(const struct dlock_answer *page, const struct dlock_event *newest)
{
        for (ptrdiff_t i = newest - page->events; i >= 0; i--)
                if (page->events[i].index == newest->token)
                        return &page->events[i];
        return NULL;
}

/* Returns the client id of the holder, or "". Its own request is the best source, because another client may have
 * released a fixed lease. The client of a "break" is the operator. */
static const char *find_holder(const struct dlock_event *origin, const struct dlock_event *newest)
{
        if (origin && user_text_is_request(origin))
                return origin->client;
        return strcmp(newest->kind, "break") == 0 ? "" : newest->client;
}

bool last_hold_find(const struct tool *tool, const char *lock, uint64_t index, struct last_hold *ret_hold)
{
        struct dlock_answer page;
        struct requester who = { .note = "" };
        const struct dlock_event *newest = read_last_page(tool, lock, index, &page) ? find_newest(&page) : NULL;

        if (!newest)
                return false;
        const struct dlock_event *origin = find_origin(&page, newest);
        const char *client = find_holder(origin, newest);
        const bool is_grant_unknown =
                !origin || (strcmp(origin->kind, "wait") == 0 && strcmp(newest->kind, "expire") == 0);

        *ret_hold = (struct last_hold){ .token = newest->token,
                                        .since_wall_ms = is_grant_unknown ? 0 : origin->wall_ms,
                                        .until_wall_ms = ends_hold(newest) ? newest->wall_ms : 0 };
        /* The user and the host are in the client's last request, up to and including the newest event. */
        (void)user_text_find(&page, (size_t)(newest - page.events) + 1, client, &who);
        (void)snprintf(ret_hold->client, sizeof(ret_hold->client), "%s", client);
        (void)snprintf(ret_hold->user, sizeof(ret_hold->user), "%s", who.user);
        (void)snprintf(ret_hold->host, sizeof(ret_hold->host), "%s", who.host);
        return true;
}

/* last_hold.c - finds in the log who has last held a lock, and when.
 *
 * Each event of the log has a rising index. A "preempt" acquires a free lock, and a "wait" joins its queue. The log has
 * no event for a waiter that gets the lock.
 *
 * This takes the newest event that names a hold by a token. That token is the index of the hold's "origin":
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

/* --- finding the last page with events of the lock --- */

/* A page covers a part of the log, and may have no event of this lock. It is valid until the next request. */
static bool read_page(const struct tool *tool, const char *lock, uint64_t after, struct dlock_answer *ret_page)
{
        return dlock_history(tool->dlock, lock, after, /* limit= */ 0, ret_page) == 0 && ret_page->outcome == DLOCK_YES;
}

enum scan_result {
        SCAN_FOUND,
        SCAN_NO_EVENTS,
        SCAN_FAILED,
};

/* Reads the log from behind this index to its end. With SCAN_FOUND, *page is the last page that has events. */
static enum scan_result scan_to_end(const struct tool *tool, const char *lock, uint64_t after,
                                    struct dlock_answer *page)
{
        bool has_events = false;
        uint64_t last_events_after = 0; /* where the last page with events begins */

        do {
                if (!read_page(tool, lock, after, page))
                        return SCAN_FAILED;
                if (page->count > 0) {
                        has_events = true;
                        last_events_after = after;
                }
                after = page->next_after;
        } while (page->more);

        if (!has_events)
                return SCAN_NO_EVENTS;
        if (page->count > 0)
                return SCAN_FOUND;

        /* Empty pages have replaced the page with events, so it is read again. */
        return read_page(tool, lock, last_events_after, page) ? SCAN_FOUND : SCAN_FAILED;
}

/* The log can be read only forwards. So this scans the last 1,000 entries, then the last 32,000, and so on. */
static enum scan_result find_last_page(const struct tool *tool, const char *lock, uint64_t newest_index,
                                       struct dlock_answer *page)
{
        for (uint64_t width = NEWEST_ENTRIES; width < newest_index; width *= GROWTH) {
                const enum scan_result result = scan_to_end(tool, lock, newest_index - width, page);

                if (result != SCAN_NO_EVENTS)
                        return result;
        }

        return scan_to_end(tool, lock, /* after= */ 0, page);
}

/* --- reading the hold from that page --- */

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
 * released it, if it was a fixed lease. The client of a "break" is the operator. */
static const char *find_holder(const struct dlock_event *origin, const struct dlock_event *newest)
{
        if (origin && user_text_is_request(origin))
                return origin->client;
        return strcmp(newest->kind, "break") == 0 ? "" : newest->client;
}

/* Returns when the hold began, or 0 if that is not known. */
static uint64_t find_begin_wall_ms(const struct dlock_event *origin, const struct dlock_event *newest)
{
        if (!origin)
                return 0;
        /* This is the third case in the table above. */
        if (strcmp(origin->kind, "wait") == 0 && strcmp(newest->kind, "expire") == 0)
                return 0;

        return origin->wall_ms;
}

static struct last_hold describe_hold(const struct dlock_answer *page, const struct dlock_event *newest)
{
        const struct dlock_event *origin = find_origin(page, newest);
        const char *client = find_holder(origin, newest);
        const size_t events_so_far = (size_t)(newest - page->events) + 1;
        struct requester who = { .note = "" };
        struct last_hold hold = {
                .token = newest->token,
                .since_wall_ms = find_begin_wall_ms(origin, newest),
                .until_wall_ms = ends_hold(newest) ? newest->wall_ms : 0,
        };

        /* The user and the host are in the client's last request. Without one, they stay empty. */
        (void)user_text_find(page, events_so_far, client, &who);
        (void)snprintf(hold.client, sizeof(hold.client), "%s", client);
        (void)snprintf(hold.user, sizeof(hold.user), "%s", who.user);
        (void)snprintf(hold.host, sizeof(hold.host), "%s", who.host);

        return hold;
}

bool last_hold_find(const struct tool *tool, const char *lock, uint64_t index, struct last_hold *ret_hold)
{
        struct dlock_answer page;

        if (find_last_page(tool, lock, index, &page) != SCAN_FOUND)
                return false;

        const struct dlock_event *newest = find_newest(&page);
        if (!newest)
                return false;

        *ret_hold = describe_hold(&page, newest);
        return true;
}

#include "report/service_search.h"

#include <stdio.h>
#include <string.h>

#include "report/requests.h"
#include "report/service_locks.h"

static struct dlock_request continue_list(const struct service_search *search, struct dlock_request request)
{
        request.after = search->after;
        request.after_token = search->after_token;
        return request;
}

struct dlock_request service_search_request(const struct service_search *search)
{
        switch (search->step) {
        case SEARCH_HELD:
                return continue_list(
                        search, (struct dlock_request){ .operation = DLOCK_OP_LIST,
                                                        .only_services = search->selection == SELECTION_SERVICES });
        case SEARCH_LEVELS:
                return (struct dlock_request){ .operation = DLOCK_OP_MEMBERS };
        case SEARCH_WAITED:
                return continue_list(search, request_list_waited());
        case SEARCH_STOPS:
                return (struct dlock_request){ .operation = DLOCK_OP_LIST, .lock = RULE_STOPPED };
        case SEARCH_CONTENDED:
                return (struct dlock_request){ .operation = DLOCK_OP_QUEUE,
                                               .lock = search->contended[search->contended_count - 1] };
        case SEARCH_DONE:
                break;
        }
        return (struct dlock_request){ 0 };
}

/* A lock with several holders comes in several consecutive rows, but is noted once. */
static void push_contended(struct service_search *search, const char *lock)
{
        const size_t count = search->contended_count;
        const bool is_noted = count > 0 && strcmp(search->contended[count - 1], lock) == 0;

        if (is_noted || count >= SEARCH_CONTENDED_MAX)
                return;
        (void)snprintf(search->contended[count], sizeof(search->contended[count]), "%s", lock);
        search->contended_count++;
}

static void note_contended_locks(struct service_search *search, const struct dlock_answer *page)
{
        for (size_t i = 0; i < page->count; i++) {
                const struct dlock_row *holder = &page->rows[i];

                if (holder->waiting > 0 && !services_looks_like_hold(holder) && !services_is_stop(holder))
                        push_contended(search, holder->lock);
        }
}

static void set_position(struct service_search *search, const char *lock, uint64_t token)
{
        (void)snprintf(search->after, sizeof(search->after), "%s", lock);
        search->after_token = token;
}

/* Lets the next request continue after the last row of a page, and returns the next step. */
static enum search_step turn_page(struct service_search *search, const struct dlock_answer *page)
{
        const struct dlock_row *last = &page->rows[page->count - 1];

        /* Each key of dlock-redis is a lock, but none is a service. So skip them all. */
        if (rule_is_redis_key(last->lock)) {
                set_position(search, RULE_REDIS_END, RULE_REDIS_END_TOKEN);
                return SEARCH_HELD;
        }
        if (search->pages_left > 1) {
                search->pages_left--;
                set_position(search, last->lock, last->token);
                if (search->selection == SELECTION_UNDECIDED && page->count == DLOCK_PAGE_MAX)
                        return SEARCH_LEVELS;
                return SEARCH_HELD;
        }
        /* The token 0 skips the other holders of that lock. */
        set_position(search, last->lock, 0);
        search->has_skipped_locks = true;
        return SEARCH_WAITED;
}

static enum search_step step_after_lists(const struct service_search *search)
{
        return search->contended_count > 0 ? SEARCH_CONTENDED : SEARCH_DONE;
}

void service_search_advance(struct service_search *search, const struct dlock_answer *answer)
{
        switch (search->step) {
        case SEARCH_HELD:
                note_contended_locks(search, answer);
                if (answer->more && answer->count > 0)
                        search->step = turn_page(search, answer);
                else
                        search->step = step_after_lists(search);
                break;
        case SEARCH_LEVELS:
                search->selection = answer_allows_selections(answer) ? SELECTION_SERVICES : SELECTION_ALL;
                search->step = SEARCH_HELD;
                break;
        case SEARCH_WAITED:
                note_contended_locks(search, answer);
                search->step = SEARCH_STOPS;
                break;
        case SEARCH_STOPS:
                note_contended_locks(search, answer);
                search->step = step_after_lists(search);
                break;
        case SEARCH_CONTENDED:
                search->contended_count--;
                search->step = step_after_lists(search);
                break;
        case SEARCH_DONE:
                break;
        }
}

/* new_locks.c - searches the holders and waiters of all locks for this host. A lock does not say which script it is
 * for, because a gateway or a container may have asked for it. So its host and its age decide. */
#include "shutdown/new_locks.h"

#include <string.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/phrase.h"
#include "dlock.h"

/* The node answers from its own copy, so it needs no majority. */
#define TIMEOUT_MS 1000

struct search {
        struct dlock *dlock;
        const char *host;
        const char *node; /* the locks of a guest have this name as their host */
        uint64_t age_ms;
};

static bool ask(const struct search *search, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        if (dlock_ask(search->dlock, request, ret_answer) < 0)
                return false;
        return ret_answer->outcome == DLOCK_YES || ret_answer->outcome == DLOCK_NO;
}

static bool has_match(const struct search *search, const struct dlock_answer *page)
{
        for (size_t i = 0; i < page->count; i++) {
                const struct dlock_row *row = &page->rows[i];
                const bool is_here = strcmp(row->host, search->host) == 0 || strcmp(row->host, search->node) == 0;

                if (is_here && row->held_ms <= search->age_ms)
                        return true;
        }
        return false;
}

/* The newest waiters are at the end of a queue. One with a further page is not read, and counts as a match. */
static bool may_wait_in_queue(const struct search *search, const char *lock)
{
        const struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = lock };
        struct dlock_answer page;

        return !ask(search, &request, &page) || page.more || has_match(search, &page);
}

static bool may_wait_for_any(const struct search *search, const struct dlock_answer *page)
{
        PHRASE_SCOPE;
        const char *awaited[DLOCK_PAGE_MAX];
        size_t count = 0;

        /* The next request replaces the rows, so their names are copied first. */
        for (size_t i = 0; i < page->count && count < ARRAY_SIZE(awaited); i++)
                if (page->rows[i].waiting > 0)
                        awaited[count++] = phrase("%s", page->rows[i].lock);

        for (size_t i = 0; i < count; i++)
                if (may_wait_in_queue(search, awaited[i]))
                        return true;
        return false;
}

static bool may_hold_or_wait(const struct search *search)
{
        struct dlock_request request = { .operation = DLOCK_OP_LIST };
        struct dlock_answer page;

        do {
                if (!ask(search, &request, &page) || has_match(search, &page))
                        return true;
                if (page.more) {
                        request.after = phrase("%s", page.rows[page.count - 1].lock);
                        request.after_token = page.rows[page.count - 1].token;
                }
                if (may_wait_for_any(search, &page))
                        return true;
        } while (page.more);
        return false;
}

static bool search_with(struct dlock *dlock, uint64_t age_ms)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS };
        char host[LIMIT_HOST_BYTES + 1] = "";
        struct search search = { .dlock = dlock, .host = host, .age_ms = age_ms };
        struct dlock_answer answer;

        (void)gethostname(host, LIMIT_HOST_BYTES);
        /* The sandbox has no home in which the library could keep an id. */
        if (dlock_set_client(dlock, "dlock-shutdown") < 0 || dlock_set_timeout(dlock, TIMEOUT_MS) < 0)
                return true;
        if (!ask(&search, &request, &answer) || !answer.status)
                return true;

        search.node = phrase("%s", answer.status->node);
        return may_hold_or_wait(&search);
}

bool new_locks_may_exist(uint64_t age_ms)
{
        PHRASE_SCOPE;
        struct dlock *dlock;

        if (dlock_new(&dlock, /* servers= */ NULL, /* error= */ NULL, 0) < 0)
                return true;

        const bool may_exist = search_with(dlock, age_ms);

        (void)dlock_free(dlock);
        return may_exist;
}

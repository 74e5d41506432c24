#include "report/problems_walk.h"

#include <stdio.h>
#include <string.h>

#include "report/problems_internal.h"

/* A walk makes at most SEARCHES_MAX searches. The last SEARCHES_RESERVED are only for services that are down. */
#define SEARCHES_MAX 128U
#define SEARCHES_RESERVED 64U
/* A history should cover twice the time in which outages count, because an outage may have begun earlier. */
#define HISTORY_MS (2 * OUTAGE_WINDOW_MS)
/* The limits for the number of log entries that one search reads. */
#define HISTORY_ENTRIES_MIN UINT64_C(10000)
#define HISTORY_ENTRIES_MAX UINT64_C(100000)

/* Estimates how many entries the log has gained in the last HISTORY_MS. A token is the log index of its grant, so the
 * holder's token and the age of its hold tell how fast the log grows. For example, 90,000 entries since a grant of an
 * hour ago give about 30,000 in 20 minutes. */
static uint64_t guess_recent_entries(const struct service *service, uint64_t log_end)
{
        const struct service_host *holder = service->holders.all;

        if (service->holders.count == 0 || holder->token >= log_end)
                return HISTORY_ENTRIES_MIN;

        /* The cap avoids an overflow, and the added second a division by 0. */
        const uint64_t since_grant = MIN(log_end - holder->token, (uint64_t)UINT32_MAX);
        const uint64_t guess = since_grant * HISTORY_MS / (holder->held_ms + 1000);

        if (guess < HISTORY_ENTRIES_MIN)
                return HISTORY_ENTRIES_MIN;
        return MIN(guess, HISTORY_ENTRIES_MAX);
}

static void begin_search(struct service_walk *walk, const struct service *service)
{
        const bool has_only_foreign_holder = service->holders.count == 0 && service_has_foreign_holder(service);

        walk->service = service;
        walk->searches_left--;
        if (has_only_foreign_holder) {
                walk->state = WALK_READS_USER_NAME;
                (void)snprintf(walk->principal, sizeof(walk->principal), "%s@%s", service->foreign.user,
                               service->foreign.name);
        } else {
                walk->state = WALK_READS_HISTORY;
                walk->outage = (struct service_outage){ 0 };
                walk->after_index = walk->log_end - MIN(walk->log_end, guess_recent_entries(service, walk->log_end));
        }
}

static bool has_search_left(const struct service_walk *walk, const struct service *service)
{
        if (problems_service_is_well(service))
                return walk->searches_left > SEARCHES_RESERVED;
        return walk->searches_left > 0;
}

/* A service for which no search is left needs no request. It is judged at once, without its history. */
static void go_to_next_search(struct service_walk *walk)
{
        const struct services *services = walk->problems->services;

        while (walk->services_begun < services->count) {
                const struct service *service = &services->all[walk->services_begun++];

                if (has_search_left(walk, service)) {
                        begin_search(walk, service);
                        return;
                }
                problems_find_service(walk->problems, service, (struct service_outage){ 0 });
        }
        walk->state = WALK_DONE;
}

static void finish_history(struct service_walk *walk)
{
        problems_find_service(walk->problems, walk->service, walk->outage);
        go_to_next_search(walk);
}

static void take_history_page(struct service_walk *walk, const struct dlock_answer *page)
{
        /* Without a history, an outage counts from the grant to the present holder. The cause may be a disk that hangs,
         * and each further search would then wait for its timeout too. So keep only the reserved ones. */
        if (page->outcome != DLOCK_YES) {
                walk->searches_left = MIN(walk->searches_left, SEARCHES_RESERVED);
                finish_history(walk);
                return;
        }
        for (size_t i = 0; i < page->count; i++)
                outage_follow_entry(&walk->outage, &page->events[i]);

        const bool has_advanced = page->next_after > walk->after_index;
        if (page->more && has_advanced && page->next_after < walk->log_end)
                walk->after_index = page->next_after;
        else
                finish_history(walk);
}

/* If the node does not know the name of the user, the problem shows the uid. */
static void take_user_name(struct service_walk *walk, const struct dlock_answer *answer)
{
        struct service named = *walk->service;
        const struct service_outage since_grant = { .since_wall_ms = named.foreign.since_wall_ms };
        const char *line = answer->data;

        if (answer->outcome == DLOCK_YES && line)
                (void)snprintf(named.foreign.user, sizeof(named.foreign.user), "%.*s", (int)strcspn(line, "\n"), line);
        problems_find_service(walk->problems, &named, since_grant);
        go_to_next_search(walk);
}

void service_walk_begin(struct service_walk *walk, struct problems *problems, uint64_t log_end)
{
        *walk = (struct service_walk){ .problems = problems, .log_end = log_end, .searches_left = SEARCHES_MAX };
        go_to_next_search(walk);
}

struct dlock_request service_walk_request(const struct service_walk *walk)
{
        if (walk->state == WALK_READS_USER_NAME)
                return (struct dlock_request){ .operation = DLOCK_OP_USER_NAME, .lock = walk->principal };
        return (struct dlock_request){
                .operation = DLOCK_OP_HISTORY,
                .lock = walk->service->lock,
                .after_index = walk->after_index,
        };
}

void service_walk_take(struct service_walk *walk, const struct dlock_answer *answer)
{
        if (walk->state == WALK_READS_USER_NAME)
                take_user_name(walk, answer);
        else
                take_history_page(walk, answer);
}

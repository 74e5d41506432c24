#include "report/service_crashes.h"

#include <inttypes.h>

#include "base/os/clock.h"
#include "report/problems_internal.h"
#include "report/service_words.h"

/* After a move, the old holder joins the queue within this time. */
#define REQUEUE_MS 10000

/* The crashes on all hosts count together, so that a move does not end the problem (ADD-ONS.md O18). */
static struct crashes sum_reported_crashes(const struct service *service)
{
        struct crashes crashes = { .since_wall_ms = UINT64_MAX, .where = "", .last = "" };
        const struct service_host *first = service_host_at(service, 0);

        /* The holder comes first, and then the waiters. A later waiter had the service more recently. */
        for (size_t i = 0; service_host_at(service, i) != NULL; i++) {
                const struct service_host *host = service_host_at(service, i);

                if (host->state.crashes == 0)
                        continue;
                crashes.count += host->state.crashes;
                crashes.since_wall_ms = MIN(crashes.since_wall_ms, host->state.crashing_since_ms);
                crashes.last = host->state.last_crash;
                phrase_join(&crashes.where, ", ",
                            phrase("%" PRIu64 " on %s", host->state.crashes, problems_name_host(host->name)));
        }
        /* A crash on the holder is newer than any on a waiter. Without a holder, the first waiter takes its place. */
        if (first && first->state.crashes > 0)
                crashes.last = first->state.last_crash;
        return crashes;
}

struct crashes service_count_crashes(const struct service *service, const struct service_outage *outage)
{
        const struct crashes reported = sum_reported_crashes(service);

        if (reported.count >= OUTAGE_LOOP_CRASHES)
                return reported;
        /* A host that has just given up after a crash loop is not in the queue yet. The history has its last state. */
        if (clock_wall_ms() < outage->crashed_wall_ms + REQUEUE_MS)
                return (struct crashes){ .count = outage->crashed.crashes,
                                         .since_wall_ms = outage->crashed.crashing_since_ms,
                                         .where = "before its last move",
                                         .last = outage->crashed.last_crash };
        return reported;
}

struct relapse_sum service_count_relapses(const struct service *service)
{
        struct relapse_sum sum = { .where = "" };

        for (size_t i = 0; service_host_at(service, i) != NULL; i++) {
                const struct service_host *host = service_host_at(service, i);

                if (host->state.relapses == 0)
                        continue;
                sum.count += host->state.relapses;
                phrase_join(&sum.where, ", ",
                            phrase("%" PRIu64 " on %s", host->state.relapses, problems_name_host(host->name)));
        }
        return sum;
}

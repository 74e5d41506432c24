/* service_crashes.h - counts the recent crashes and relapses of a service. Each host reports its own, also while it
 * only waits. In a "relapse", dlock itself had to restart or move the service. */
#pragma once

#include "report/outage.h"

struct crashes {
        uint64_t count, since_wall_ms;
        char *where;      /* "2 on web1, 1 on web2" */
        const char *last; /* how the newest one ended, such as "status 3"; or "" */
};

/* The texts are phrases, or point into the arguments. */
struct crashes service_count_crashes(const struct service *service, const struct service_outage *outage);

struct relapse_sum {
        uint64_t count;
        char *where; /* a phrase, as in struct crashes */
};

struct relapse_sum service_count_relapses(const struct service *service);

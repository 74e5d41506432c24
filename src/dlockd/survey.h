/* survey.h - before a rescue: asks the members of the old cluster whether they still run, and what they have. */
#pragma once

#include "net/tls.h"
#include "replica/replica.h"

struct survivor {
        enum {
                SURVIVOR_SILENT,    /* it was not reached */
                SURVIVOR_RUNS,      /* without a majority */
                SURVIVOR_WORKS,     /* with one */
                SURVIVOR_SUCCEEDED, /* it is in a cluster that has replaced the old one */
        } state;
        struct raft_acked end; /* of its log; zero: not known, because its program is older than 1.4.0 */
};

/* Takes a few seconds at most. It asks all members of the replica except the one with the id skipped.
 * ret_all has the order of the members. key: any key that is no member's. 0 or -errno. */
int survey_run(struct replica *replica, uint64_t skipped, const struct tls_key *key,
               struct survivor ret_all[LIMIT_MEMBERS]);

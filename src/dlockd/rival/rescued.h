/* rescued.h - a rescued node keeps watch on the voters of the cluster that it has replaced.
 *
 * When most hosts of a cluster are lost, an operator "rescues" it: "dlockctl recover" or "dlockctl restore" turns one
 * node into a new cluster. If the lost hosts come back, two clusters grant the same locks. They are "rivals". So about
 * once a second, the rescued node asks each former voter which cluster it is in, on a short connection that is named a
 * "call" (call.h). If it finds a rival, both sides list a problem (SAFETY.md B6).
 *
 * Two operators may also recover two voters at the same time. Each new cluster then replaces the other, and they are
 * "twins". A rescued cluster grants no lock until the old leases have expired. Twins use that wait to settle which one
 * ends, so that only one of them grants locks (SAFETY.md B7):
 *
 *   this cluster's id   its wait                      this node
 *   the lower one       goes on                       ends at once
 *   the higher one      lasts for more than 500 ms    stays, and expects the twin to end
 *   the higher one      is in its last 500 ms         ends, because the twin is still there
 *   either              was over when they met        stays; so does a node that others have joined
 *
 * Suppose that A has the lower id and waits until second 60, and B waits until second 90. If they meet at second 40, A
 * ends. B's next call gets no answer, so B forgets A. If they meet at second 70, A already grants locks, and stays. B
 * then still sees A at second 89.5, and ends. */
#pragma once

#include "dlockd/rival/call.h"
#include "dlockd/rival/former_voters.h"

struct daemon;

struct watched_voter {
        char address[LIMIT_ADDRESS_BYTES + 1];
        struct digest key; /* the hash of the public key that it had; null if it cannot be a twin */
        struct call call;
        struct id128 twin_cluster; /* its new cluster, if the last call showed it to be a twin; otherwise null */
};

/* Only rescued.c changes these fields. A node that was never rescued has no voters here. */
struct rescued {
        struct watched_voter voters[FORMER_VOTERS_MAX];
        size_t voter_count;
};

/* Loads the former voters from the state directory, if a rescue has saved some. *rescued must be zeroed before. */
void rescued_start(struct rescued *rescued, const struct daemon *daemon);
/* Begins the calls that are due, and evaluates those that have ended. Run it several times a second. */
void rescued_tick(struct rescued *rescued, struct daemon *daemon);
/* Stops this node for good if it loses against a twin. Run it in each iteration, before any request is decided. */
void rescued_end_if_twin_wins(const struct rescued *rescued, struct daemon *daemon);
/* Closes all calls. */
void rescued_done(struct rescued *rescued);

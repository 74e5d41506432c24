/* own_turn.h - acquires and releases the reboot lock for this host.
 *
 * Hosts take turns at rebooting, and a host's "turn" is its hold of that lock. The hold has no lease, so it outlives
 * the reboot. If several hosts may reboot at a time (settings->hosts), they share the lock.
 *
 * These functions block, and meanwhile show in "systemctl status" what they wait for. "self" gives the settings and the
 * connection to the cluster. "stall" is the report that tells people of a reboot that has been needed for a day. */
#pragma once

#include "format/mark.h"
#include "stall.h"
#include "this_host.h"

/* This file is created just before the reboot, which deletes it. So a host that holds the lock and lacks the file is
 * taken to have rebooted. */
#define REBOOT_PENDING MARK_REBOOT

/* Waits in the queue of the lock, without a time limit. Returns true with the token of the grant. After a failure it
 * pauses and returns false, so the caller may try again at once. */
bool own_turn_acquire(const struct this_host *self, struct stall *stall, uint64_t *ret_token);
/* The setting "patience" says how long this host may stay away. This stores it with the hold, so that all hosts agree
 * on when it is late. */
void own_turn_publish_patience(const struct this_host *self, uint64_t token);
/* Repeats the release until the cluster answers, and deletes REBOOT_PENDING. */
void own_turn_release(const struct this_host *self, uint64_t token);

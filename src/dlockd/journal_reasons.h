/* journal_reasons.h - tells the journal why the leader has changed, and at the level "debug" how this node has voted.
 *
 * raft/reasons.h has the facts. Each line has the words "in term", which dlock-troubleshooting(7) tells people to
 * search for. */
#pragma once

#include "raft/reasons.h"

struct daemon;

void journal_reasons(const struct daemon *daemon, const struct raft_reasons *reasons);
/* Call this when a clean stop is complete. A node that still leads then says so. */
void journal_reasons_stop(const struct daemon *daemon);

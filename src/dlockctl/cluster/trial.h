/* trial.h - the nodes of a trial that are still in a cluster which other hosts are invited to. */
#pragma once

#include "dlockctl/tool.h"

/* Names the members that listen on loopback only. Offers to end them, or says how. The locks stay either way.
 * members: the last answer of tool->dlock, which this makes invalid. */
void trial_offer_end(const struct tool *tool, const struct dlock_answer *members);

/* trial.h - ends a trial, which is a cluster whose nodes listen on loopback. */
#pragma once

#include "dlockctl/tool.h"

/* Names the members that listen on loopback only. Offers to end them, or says how. The locks stay either way.
 * members: the last answer of tool->dlock, which this makes invalid. */
void trial_offer_end(const struct tool *tool, const struct dlock_answer *members);

/* Stops and disables all nodes of this host, if a person agrees. Their directories stay. Otherwise it says how to do
 * that, and ends the command. */
void trial_end(const struct tool *tool);

/* trial.h - ends a "trial": a test cluster whose nodes all run on one host, and listen on loopback.
 *
 * People often try dlock that way before they set up a real cluster. Each node of a host has a number, which selects
 * its systemd unit and its state directory (host/units.h). */
#pragma once

#include "dlockctl/tool.h"

/* For "invite", with which a trial grows into a real cluster. Names the members that are still on loopback. Offers to
 * remove them, or says how. The locks stay either way. It may add the links of the members to the list. */
void trial_offer_end(const struct tool *tool, struct members *members);

/* For "create" and "join", which replace the trial. Returns if a person agrees to its end. Otherwise it says how to end
 * it, and exits. */
void trial_require_consent(const struct tool *tool);
/* The same, and then it stops and disables all nodes of this host. Their directories stay. */
void trial_end(const struct tool *tool);

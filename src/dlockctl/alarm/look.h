/* look.h - dlockctl jobs --alarm, which a timer starts on each host. One such start is called a "look".
 *
 * A look reads the cluster's problems, and lets each alarm program, such as mail, send the messages that are due. There
 * are three kinds, in this order:
 *
 * 1. The node of this host has failed, or works again.
 * 2. The cluster has lost its majority, or has it again.
 * 3. Any other problem has begun or ended.
 *
 * The first two are "outages". The hosts cannot agree on a sender then, so each voter sends its own message (outage.c).
 * For the third, they agree by a lock (announce.c). If one message fails, the later ones wait for the next look, so
 * that they stay in order. */
#pragma once

#include "dlockctl/tool.h"

/* Returns the worst exit status of all programs, and EXIT_YES is 0. Any failure has been printed. */
int alarm_look(struct tool *tool);

/* no_leader.h - why voters that are connected elect nobody. */
#pragma once

#include "report/members.h"

#define NO_LEADER_TEXT_BYTES 2048

/* Writes the reason and the remedy, in whole sentences. False: there is a leader, or too few voters are connected to
 * the answering node to elect one. */
bool no_leader_explain(const struct members *members, char text[NO_LEADER_TEXT_BYTES]);

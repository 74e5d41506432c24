/* no_leader.h - why voters that are connected elect nobody. */
#pragma once

#include "report/members.h"

/* A phrase with the reason and the remedy, in whole sentences. NULL: there is a leader, or too few voters are connected
 * to the answering node to elect one. */
const char *no_leader_explain(const struct members *members);

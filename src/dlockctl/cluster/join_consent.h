/* join_consent.h - asks a person before "dlockctl join" ends a node that may belong to the real cluster.
 *
 * The command may have been typed on the wrong host. The inviting cluster is then only a copy of this host's own: one
 * that was restored for staging (SAFETY.md B4), or one that runs on a clone (SAFETY.md K9). */
#pragma once

#include "join_nodes.h"

/* For the messages that are about to end a node of a clone, or of its original. */
#define JOIN_ADVICE_FOR_ORIGINAL "if this host is the original, run \"dlockctl invite\" here, and let the clone join"

/* If the plan ends such a node, this says what would be lost. It then exits, unless the user agrees or has given --yes.
 * It changes nothing. */
void join_require_consent(const struct join_request *request, const struct join_plan *plan);

/* outcome.h - how a request came out, in the words of the wire.
 *
 * Fills in what an answer of the replica says; the tag is the connection's. Sends nothing. */
#pragma once

#include "dlock.h"
#include "dlockd/daemon.h"
#include "wire/wire.h"

struct reply {
        enum wire_outcome outcome;
        uint8_t cause;                       /* enum dlock_cause */
        const char *reason;
};

/* Writes why no locks are granted now. Untouched: they are. */
void outcome_tell_quiet(const struct daemon *daemon, char reason[LIMIT_REASON_BYTES + 1]);
void outcome_of_change(const struct daemon *daemon, enum wire_type type, const struct replica_answer *answer, struct wire_result *ret_result);
void outcome_of_admin(enum admin_outcome outcome, struct wire_result *ret_result);

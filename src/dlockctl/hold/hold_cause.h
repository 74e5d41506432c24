/* hold_cause.h - tells the cluster why this host gives a service up (ADD-ONS.md V50).
 *
 * The cause is a field of the last state before the release. So it is in the history of the lock, where each host can
 * read it (report/service_events.h). */
#pragma once

#include <stdint.h>

#include "format/service_state.h"

struct hold;

/* Call this when all bound units have stopped, because it waits: for at most half of left_ms, the time that is left for
 * the release. If the cluster does not answer, the cause stays unknown. */
void hold_cause_tell(struct hold *hold, uint64_t left_ms);
/* Writes the last state of a hold that has reached no majority for its release. Returns text. */
const char *hold_cause_format_cut_off(char text[SERVICE_STATE_BYTES]);

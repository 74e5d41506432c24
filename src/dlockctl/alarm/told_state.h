/* told_state.h - the state of the lock that records a told problem (told.h).
 *
 *     harms=unsteady,failing                       most problems: the harms that people know of (report/harms.h)
 *     dlock-web.service has failed                 the trouble of a host: its words, for the message about its end
 *     harms=unsteady leader will soon turn ...     a trouble that can get worse has both
 *
 * All texts here are phrases. */
#pragma once

#include "changes.h"

/* Returns NULL if there is nothing to store. */
const char *told_state_format(const struct problem *problem, unsigned harms);
/* Sets the fields report, harms and has_harms. */
void told_state_parse(const char *state, struct told *told);

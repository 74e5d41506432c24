/* report.h - what libdlock reports, in the forms that dlockctl, dlock-web and dlock-reboot share.
 *
 *   links     reads the text of DLOCK_OP_LINKS, a line for each member
 *   members   joins the list of members with their links, and counts how many voters may fail
 *   no_leader says why connected voters elect nobody
 *   problems  decides whether all is well, from the members, jobs and services
 *   requests  makes the requests in which a field has a second meaning
 *   json      turns holds, changes, members and the status of a node into JSON; only it needs json-c
 *
 * This module uses only dlock.h and base, and prints nothing. */
#pragma once

#include "base/cleanup.h"
#include "dlock.h"

static inline void cleanup_answer(struct dlock_answer **answer)
{
        (void)dlock_answer_free(*answer);
}

/* For a result of dlock_answer_keep. */
#define _cleanup_answer_ _cleanup_(cleanup_answer)

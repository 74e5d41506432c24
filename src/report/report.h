/* report.h - what libdlock reports, in the forms that dlockctl, dlock-web and dlock-reboot share.
 *
 * This module uses only dlock.h, base and format, and prints nothing. */
#pragma once

#include "base/cleanup.h"
#include "dlock.h"

static inline void cleanup_answer(struct dlock_answer **answer)
{
        (void)dlock_answer_free(*answer);
}

static inline void cleanup_dlock(struct dlock **dlock)
{
        (void)dlock_free(*dlock);
}

#define _cleanup_dlock_ _cleanup_(cleanup_dlock)
/* For a result of dlock_answer_keep. */
#define _cleanup_answer_ _cleanup_(cleanup_answer)

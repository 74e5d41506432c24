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

/* Times may come from different clocks, so the result is 0 if they are in the wrong order. */
static inline uint64_t time_between(uint64_t from_ms, uint64_t to_ms)
{
        return to_ms > from_ms ? to_ms - from_ms : 0;
}

/* complaints.h - the state of peer_hub_complain (hub.h). Only complaints.c changes it. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

struct complaints {
        uint64_t minute_began_at;
        unsigned count;                      /* in this minute, including those beyond the limit */
        char last[LIMIT_REASON_BYTES + 256]; /* it is not repeated in this minute */
};

/* random.h - bits from the kernel. Not for the pure rooms. */
#pragma once

#include <stdint.h>

#include "base/id128.h"

/* From getrandom(2). Does not fail: the kernel's pool is ready when systemd is. */
uint64_t random_u64(void);
/* A random UUID, version 4. */
struct id128 id128_random(void);
/* A UUID of version 7 (RFC 9562). It begins with the time, so rows that are added together are on few pages of the database. */
struct id128 id128_timed(uint64_t wall_ms);

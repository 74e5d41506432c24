/* grants.h - the last grants of this gateway, as guesses for their releases. No I/O.
 *
 * A guess replaces a read only if the script releases that hold, and has not used its time (ADD-ONS.md Z11). */
#pragma once

#include "redis/key.h"

struct grants {
        struct grant {
                uint32_t lock_hash;
                uint64_t token, until_ms;
                size_t size;
                char value[REDIS_GRANT_VALUE_BYTES_MAX];
        } at[REDIS_GRANTS_MAX];
};

/* It may push out another grant. */
void grants_remember(struct grants *grants, const struct key *key, uint64_t token, uint64_t now_ms);
/* Sets the key to its last grant, if one of the words is its value, as in a script that releases. */
bool grants_guess(const struct grants *grants, struct key *key, const struct words *words, uint64_t now_ms);

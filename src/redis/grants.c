/* grants.c - a small cache of the locks that this gateway has just acquired, by the hash of their names.
 *
 * A client releases its lock with a script, which gets the lock's value as an argument. With the token from this cache,
 * request.c need not read the lock first. A wrong guess does no harm, because a release with a wrong token fails. */
#include "redis/grants.h"

#include <string.h>

#include "base/hash.h"

void grants_remember(struct grants *grants, const struct key *key, uint64_t token, uint64_t now_ms)
{
        const uint32_t hash = hash_text(0, key->lock);
        struct grant *grant = &grants->at[hash % REDIS_GRANTS_MAX];

        *grant = (struct grant){ hash, token, .size = key->value.size };
        /* If the value is too long, until_ms stays 0, so this element is never used. */
        if (grant->size > sizeof(grant->value))
                return;
        memcpy(grant->value, key->value.data, grant->size);
        grant->until_ms = now_ms + REDIS_GRANT_KEPT_MS;
}

bool grants_guess(const struct grants *grants, struct key *key, const struct words *words, uint64_t now_ms)
{
        const uint32_t hash = hash_text(0, key->lock);
        const struct grant *grant = &grants->at[hash % REDIS_GRANTS_MAX];

        for (size_t i = 0; grant->lock_hash == hash && now_ms < grant->until_ms && i < words->count; i++) {
                if (words->at[i].size != grant->size || memcmp(words->at[i].data, grant->value, grant->size) != 0)
                        continue;
                key_load(key, &(struct dlock_row){ .token = grant->token, .note = "", .lease = DLOCK_LEASE_FIXED });
                (void)key_value_set(&key->value, words->at[i]);
                key->read.value = key->value;
                return true;
        }
        return false;
}

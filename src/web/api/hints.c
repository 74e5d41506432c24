#include "web/api/hints.h"

#include <string.h>

#include "base/hash.h"
#include "web/limits.h"

/* The token chooses the element. */
static struct grant {
        uint64_t token; /* 0: the element is empty */
        uint64_t session;
        uint32_t ttl_ms;
        uid_t uid;
        enum hints_task task;
        char client[DLOCK_CLIENT_MAX + 1];
        char lock[DLOCK_NAME_MAX + 1];
} grants[WEB_HINTS_MAX];

/* The hashes of the names. Each one also chooses its element. */
static uint32_t taken_locks[WEB_HINTS_MAX];

void hints_note_grant(const struct holding *holding, const struct dlock_answer *grant)
{
        struct grant *hint = &grants[grant->token % WEB_HINTS_MAX];

        hint->token = holding->lock_count == 1 ? grant->token : 0;
        hint->session = grant->session;
        hint->ttl_ms = grant->ttl_ms;
        hint->uid = holding->uid;
        hint->task = holding->every_ms != 0 ? HINTS_TASK_GRANTED : HINTS_NO_TASK;
        /* Both fit, because the cluster has accepted them. */
        (void)strcpy(hint->client, holding->client);
        (void)strcpy(hint->lock, holding->lock);
}

/* Returns NULL if the grant of this request is not remembered. */
static struct grant *find_grant(const struct holding *holding)
{
        struct grant *hint = &grants[holding->token % WEB_HINTS_MAX];

        if (hint->token != holding->token || hint->uid != holding->uid || strcmp(hint->lock, holding->lock) != 0)
                return NULL;
        return hint;
}

bool hints_find_grant(const struct holding *holding, struct dlock_row *ret_hold)
{
        const struct grant *hint = find_grant(holding);

        if (!hint)
                return false;

        *ret_hold = (struct dlock_row){
                .owner = hint->client,
                .token = hint->token,
                .session = hint->session,
                .ttl_ms = hint->ttl_ms,
        };
        return true;
}

void hints_note_begin(const struct holding *holding)
{
        struct grant *hint = find_grant(holding);

        if (hint)
                hint->task = HINTS_TASK_BEGUN;
}

enum hints_task hints_find_task(const struct holding *holding)
{
        const struct grant *hint = find_grant(holding);

        return hint ? hint->task : HINTS_NO_TASK;
}

void hints_note_taken(const char *lock, bool is_taken)
{
        const uint32_t hash = hash_text(0, lock);

        taken_locks[hash % WEB_HINTS_MAX] = is_taken ? hash : 0;
}

bool hints_was_taken(const char *lock)
{
        const uint32_t hash = hash_text(0, lock);

        return taken_locks[hash % WEB_HINTS_MAX] == hash;
}

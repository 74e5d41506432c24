#include "replica/backlog.h"

#include "base/hash.h"
#include "base/limits.h"

uint64_t backlog_weigh_entry(size_t entry_bytes, size_t records_before, size_t records_after)
{
        /* One entry can acquire eight locks, and each of their rows has a copy of its note. */
        if (records_after > records_before)
                return (uint64_t)entry_bytes * (records_after - records_before);
        return entry_bytes;
}

/* Returns a number from half of the limit up to all of it. Each node draws a new one for each of its snapshots. */
static uint64_t draw_records_per_client(const struct backlog *backlog)
{
        const uint32_t drawn = hash_number(hash_number(0, backlog->node), backlog->base_index);

        return LIMIT_DIRTY_RECORDS_PER_CLIENT - drawn % (LIMIT_DIRTY_RECORDS_PER_CLIENT / 2 + 1);
}

bool backlog_is_full(const struct backlog *backlog)
{
        /* These four bound one transaction and a restart, whatever the clients do. */
        if (backlog->records >= LIMIT_BACKLOG_RECORDS_MAX)
                return true;
        if (backlog->locks >= LIMIT_BACKLOG_LOCKS_MAX)
                return true;
        if (backlog->entries >= LIMIT_BACKLOG_ENTRIES_MAX)
                return true;
        if (backlog->bytes >= LIMIT_BACKLOG_BYTES_MAX)
                return true;

        /* With 256 busy clients, that is 6,144 to 11,264 records, or 36,864 entries. */
        if (backlog->records >= LIMIT_DIRTY_RECORDS + backlog->busy_clients * draw_records_per_client(backlog))
                return true;
        return backlog->entries >= LIMIT_BACKLOG_ENTRIES + backlog->busy_clients * LIMIT_BACKLOG_ENTRIES_PER_CLIENT;
}

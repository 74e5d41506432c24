#include "lock/roll_call.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "lock/record.h"

/* --- the body of renewals --- */

void lock_renewals_put(struct bytes *bytes, const struct lock_renewals *renewals)
{
        for (size_t i = 0; i < renewals->count; i++)
                bytes_put_u64(bytes, renewals->sessions[i]);
}

bool lock_renewals_get(const void *body, size_t size, struct lock_renewals *ret_renewals)
{
        struct bytes_reader reader = bytes_reader_of(body, size);
        struct lock_renewals renewals = { .count = size / sizeof(uint64_t) };

        if (renewals.count > ARRAY_SIZE(renewals.sessions))
                return false;
        for (size_t i = 0; i < renewals.count; i++)
                renewals.sessions[i] = bytes_get_u64(&reader);
        if (!bytes_reader_finished(&reader))
                return false;
        *ret_renewals = renewals;
        return true;
}

/* --- the roll calls of a table --- */

static int compare_roll_calls(const struct roll_call_record *a, const struct roll_call_record *b)
{
        return (a->index > b->index) - (a->index < b->index);
}

RB_GENERATE_INTERNAL(roll_call_tree, roll_call_record, node, compare_roll_calls, _unused_ static)

struct roll_call_record *lock_table_add_roll_call(struct lock_table *table, uint64_t index, uint64_t cluster_ms)
{
        struct roll_call_record *call = alloc_zeroed(1, sizeof(*call));

        call->record.kind = LOCK_IMAGE_PROMISE;
        call->promise_kind = PROMISE_ROLL_CALL;
        call->index = index;
        call->cluster_ms = cluster_ms;
        if (RB_INSERT(roll_call_tree, &table->roll_calls, call)) {
                free(call);
                return NULL;
        }
        return call;
}

static void forget_roll_call(struct lock_table *table, struct roll_call_record *call)
{
        RB_REMOVE(roll_call_tree, &table->roll_calls, call);
        lock_table_bury(table, &call->record);
}

void lock_table_forget_roll_calls(struct lock_table *table)
{
        while (!RB_EMPTY(&table->roll_calls))
                forget_roll_call(table, RB_MIN(roll_call_tree, &table->roll_calls));
}

/* Returns the first roll call after the session's last entry, or NULL if the session is not silent. */
static struct roll_call_record *find_missed(const struct lock_table *table, const struct session_record *session)
{
        /* The id of a session is the index of the entry that opened it. */
        struct roll_call_record probe = { .index = MAX(session->id, session->renewed_index) };

        if (session->fixed)
                return NULL;
        return RB_NFIND(roll_call_tree, (struct roll_call_tree *)&table->roll_calls, &probe);
}

bool lock_table_find_silence(const struct lock_table *table, uint64_t session, uint64_t *ret_cluster_ms)
{
        const struct session_record *record = lock_table_get_session(table, session);
        const struct roll_call_record *missed = record ? find_missed(table, record) : NULL;

        if (!missed)
                return false;
        *ret_cluster_ms = missed->cluster_ms;
        return true;
}

/* A roll call is needed while it is the first one that some session has missed. One entry may change only a limited
 * number of records, so the next roll call forgets the rest. */
static void forget_unneeded(struct lock_table *table)
{
        struct roll_call_record *call, *next;
        unsigned forgotten_count = 0;

        if (RB_EMPTY(&table->roll_calls))
                return;
        for (struct session_record *session = NULL; (session = lock_table_walk_sessions(table, session));) {
                call = find_missed(table, session);
                if (call)
                        call->is_needed = true;
        }
        RB_FOREACH_SAFE(call, roll_call_tree, &table->roll_calls, next) {
                if (call->is_needed) {
                        call->is_needed = false;
                } else if (forgotten_count < LIMIT_ENTRY_RECORDS - 1) {
                        forget_roll_call(table, call);
                        forgotten_count++;
                }
        }
}

void lock_table_apply_roll_call(struct lock_table *table, const struct lock_moment *moment)
{
        forget_unneeded(table);

        struct roll_call_record *call = lock_table_add_roll_call(table, moment->index, moment->cluster_ms);

        if (call) /* only a damaged table has it already, and the sums then show that */
                lock_table_mark_dirty(table, &call->record);
}

void lock_table_apply_renewals(struct lock_table *table, const struct lock_moment *moment,
                               const struct lock_renewals *renewals)
{
        for (size_t i = 0; i < renewals->count; i++) {
                struct session_record *session = lock_table_get_session(table, renewals->sessions[i]);

                if (!session)
                        continue;
                session->renewed_index = moment->index;
                lock_table_mark_dirty(table, &session->record);
        }
}

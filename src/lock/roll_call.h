/* roll_call.h - remembers since when nobody has renewed a session, across changes of the leader (SAFETY.md T4).
 *
 * Most renewals are not in the log, so a new leader does not know when its predecessor got the last one. It must assume
 * that this was just now. If each leader assumed that, frequent elections would keep a dead holder's lease for ever.
 *
 * So a new leader appends a "roll call". From then on, each older session is "silent", and no leader confirms a renewal
 * of it before an entry with that renewal is committed. That entry ends the silence, and later renewals need none. If a
 * later leader finds a session that is still silent, it counts the session's time from that roll call.
 *
 *     at 100 s   a lease of 10 s is renewed, and its host dies
 *     at 106 s   a new leader appends a roll call, and would end the lease at 116 s
 *     at 112 s   the next leader finds it silent since 106 s, and ends it at 116 s
 *
 * A roll call changes no session. The table keeps the index and the time of the roll call, and each session has the
 * index of its last entry. The entry of a roll call has no body. */
#pragma once

#include "lock/table.h"

/* The body of an entry that ends the silence of some sessions. */
struct lock_renewals {
        size_t count; /* 0: the entry only stores the cluster time */
        uint64_t sessions[LIMIT_ENTRY_RECORDS];
};

void lock_renewals_put(struct bytes *bytes, const struct lock_renewals *renewals);
/* Returns false if the body is malformed. */
bool lock_renewals_get(const void *body, size_t size, struct lock_renewals *ret_renewals);

/* These two apply a committed entry. A renewal of a session that has gone meanwhile does nothing. */
void lock_table_apply_roll_call(struct lock_table *table, const struct lock_moment *moment);
void lock_table_apply_renewals(struct lock_table *table, const struct lock_moment *moment,
                               const struct lock_renewals *renewals);

/* Returns true if the session is silent. ret_cluster_ms is then the time of the first roll call that it has missed. A
 * fixed lease is never silent. */
bool lock_table_find_silence(const struct lock_table *table, uint64_t session, uint64_t *ret_cluster_ms);

/* Makes no session silent. Call it when a cluster begins anew from a copy of its state, because that copy may lack the
 * last renewals. It also frees the roll calls before the table is freed. */
void lock_table_forget_roll_calls(struct lock_table *table);

/* renewal.h - the leader's entries about renewals: its roll call, and the renewals of silent sessions.
 *
 * lock/roll_call.h explains why they exist. A term needs one roll call at most, and one entry renews many sessions. So
 * 10,000 live leases cost some 40 entries after an election, and none while the leader stays. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct replica;

/* It begins as all zero in each leadership. */
struct roll_call {
        bool is_wanted; /* this leader has inherited a session that is not silent yet */
        uint64_t index; /* of its entry; 0: it is not appended */
};

/* Returns true if a renewal of this session may be confirmed only after an entry (SAFETY.md T2). Its question must then
 * wait FOR_ENTRY. */
bool renewal_needs_entry(const struct replica *replica, uint64_t session);
/* Appends the renewals that wait FOR_ENTRY, and then the roll call if it is wanted. While some inherited session has
 * had no renewal, it also appends entries that only store the time. */
void renewals_turn(struct replica *replica);

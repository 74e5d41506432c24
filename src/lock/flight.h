/* flight.h - tracks the entries in flight: this leader has appended them, but has not applied them yet.
 *
 * A leader decides on the table, and checks here whether an entry in flight could change what it reads. This records
 * which locks, holds, sessions, clients and requests the entries affect, but not their results. */
#pragma once

#include "lock/table.h"

struct lock_account;
struct lock_flight;

struct lock_flight *lock_flight_new(void);
/* Accepts NULL. Returns NULL. */
struct lock_flight *lock_flight_free(struct lock_flight *flight);

/* The change was appended at index. Indexes rise. */
void lock_flight_add(struct lock_flight *flight, const struct lock_table *table, uint64_t index,
                     const struct lock_change *change);
/* The table has all entries up to index. */
void lock_flight_applied(struct lock_flight *flight, uint64_t index);
/* The leadership is lost. */
void lock_flight_clear(struct lock_flight *flight);

/* Each of these is true if an entry in flight may do what its comment says. */

/* Change who holds this lock, or who waits for it. */
bool lock_flight_moves(const struct lock_flight *flight, const struct lock_name *name);
/* Grant this lock to its first waiter, by a GRANT of the leader. */
bool lock_flight_lets_in(const struct lock_flight *flight, const struct lock_name *name);
/* Give this lock to this session, which asked for it. */
bool lock_flight_wants(const struct lock_flight *flight, const struct lock_name *name, uint64_t session);
/* End, keep or break what was granted under this token, or to this waiter; or remove the waiter. */
bool lock_flight_gives_up(const struct lock_flight *flight, uint64_t id);
/* Give the fixed lease with this token a new time. */
bool lock_flight_extends(const struct lock_flight *flight, uint64_t token);
/* Reset the period that the grant with this token began. */
bool lock_flight_resets(const struct lock_flight *flight, uint64_t token);
/* End this session; end any session. */
bool lock_flight_ends(const struct lock_flight *flight, uint64_t session);
bool lock_flight_ends_some(const struct lock_flight *flight);
/* T7: the same for this session, or it has ended and the leader still frees what it held. 0 is no session. */
bool lock_flight_is_ending(const struct lock_flight *flight, const struct lock_table *table, uint64_t session);
/* End something that has a lock-delay, so that nobody gets the lock for a while. */
bool lock_flight_delays_some(const struct lock_flight *flight);
/* Assign this client id to a user. If the table has forgotten the id since, every entry of that client does. */
bool lock_flight_names(const struct lock_flight *flight, const struct lock_table *table,
                       const struct client_id *client);
/* Be the answer to a request of this handle. */
bool lock_flight_answers(const struct lock_flight *flight, struct id128 handle);
/* Have this index, which is the id of what it makes. */
bool lock_flight_makes(const struct lock_flight *flight, uint64_t id);
/* Have an index up to this one. */
bool lock_flight_has(const struct lock_flight *flight, uint64_t until);

/* The number of grants in flight for this lock. SIZE_MAX: an entry for it is not a grant with these slots. */
size_t lock_flight_joins(const struct lock_flight *flight, const struct lock_name *name, uint16_t slots);

/* A request for this lock waits for the entries in flight. Until they are applied, the leader accepts no other request
 * for the lock, because that would overtake the first. */
void lock_flight_close(struct lock_flight *flight, const struct lock_name *name);
bool lock_flight_is_closed(const struct lock_flight *flight, const struct lock_name *name);

/* The most that the entries in flight add to the counts: for all users, or for one user (NULL: nothing). */
size_t lock_flight_adds(const struct lock_flight *flight, enum lock_limit limit);
const struct lock_account *lock_flight_account(const struct lock_flight *flight, const struct principal *principal);

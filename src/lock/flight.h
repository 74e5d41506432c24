/* flight.h - tracks the entries in flight: this leader has appended them, but has not applied them yet.
 *
 * The leader decides each request on its table, which lacks the entries in flight. For example, a lock looks free in
 * the table while its grant to another client is still being replicated. So before the leader relies on a part of the
 * table, it asks here whether an entry in flight could change that part. If so, the request waits until the entry is
 * applied, and is then decided again (SAFETY.md F1).
 *
 * This module records only which locks, holds, sessions, clients and requests the entries affect. It does not predict
 * what the entries will do to them. */
#pragma once

#include "lock/table.h"

struct lock_account;
struct lock_flight;

struct lock_flight *lock_flight_new(void);
/* Accepts NULL. Returns NULL. */
struct lock_flight *lock_flight_free(struct lock_flight *flight);

/* Records a change that the leader has appended at index. Each call must have a higher index than the one before. */
void lock_flight_add(struct lock_flight *flight, const struct lock_table *table, uint64_t index,
                     const struct lock_change *change);
/* Forgets the entries up to index, because the table has applied them. */
void lock_flight_applied(struct lock_flight *flight, uint64_t index);
/* Forgets all entries. Call it when the node loses its leadership. */
void lock_flight_clear(struct lock_flight *flight);

/* --- what the entries in flight may change --- */

/* True if an entry in flight names this lock, and so may change who holds it or waits for it. The end of a session can
 * free the lock without naming it, so ask lock_flight_ends too. */
bool lock_flight_moves(const struct lock_flight *flight, const struct lock_name *name);
/* True if a GRANT is in flight for this lock. With that entry, the leader gives the lock to its first waiter. */
bool lock_flight_lets_in(const struct lock_flight *flight, const struct lock_name *name);
/* True if an entry in flight asks for this lock in this session. */
bool lock_flight_wants(const struct lock_flight *flight, const struct lock_name *name, uint64_t session);
/* True if an entry in flight names this hold or waiter, and so may end or change it. id is the token of the hold, or
 * the id of the waiter. */
bool lock_flight_gives_up(const struct lock_flight *flight, uint64_t id);
/* True if an entry in flight gives a new end to the fixed lease with this token. */
bool lock_flight_extends(const struct lock_flight *flight, uint64_t token);
/* True if an entry in flight may reset a period, which means that it ends the period early. A period is the time in
 * which a lock must not be used again. "token" is the token in the record of that period. */
bool lock_flight_resets(const struct lock_flight *flight, uint64_t token);
/* True if an entry in flight names this session in order to end it. */
bool lock_flight_ends(const struct lock_flight *flight, uint64_t session);
/* True if any CLOSE, EXPIRE or EVICT is in flight, whichever session it is for. */
bool lock_flight_ends_some(const struct lock_flight *flight);
/* True if an entry in flight ends this session, or if the session has ended and the leader is still freeing its locks.
 * Nothing is decided about those locks in the meantime (SAFETY.md T7). False for session 0, which means "no
 * session". */
bool lock_flight_is_ending(const struct lock_flight *flight, const struct lock_table *table, uint64_t session);
/* True if an entry in flight may expire or evict a session that has a lock-delay. */
bool lock_flight_delays_some(const struct lock_flight *flight);
/* A client id belongs to one user. True if an entry in flight may assign this id to a user. That is so in two cases:
 * - When the entry was appended, the id was new, or a local user was taking it over from clients over TCP.
 * - An entry in flight uses the id, and the table lacks the id now. The table forgets ids that own nothing, so it may
 *   have forgotten this one since the entry was appended. The entry then assigns the id anew. */
bool lock_flight_names(const struct lock_flight *flight, const struct lock_table *table,
                       const struct client_id *client);
/* True if an entry in flight was made for a request with this handle. A request id consists of a handle, which the
 * client chooses, and a sequence number. */
bool lock_flight_answers(const struct lock_flight *flight, struct id128 handle);
/* True if the hold, waiter or session with this id may be about to be created. Such an id is the index of the entry
 * that creates it, so this checks whether that index is in flight. */
bool lock_flight_makes(const struct lock_flight *flight, uint64_t id);
/* True if an entry in flight has an index that is at most the parameter "until". */
bool lock_flight_has(const struct lock_flight *flight, uint64_t until);

/* A shared lock or a semaphore can have several holders, and "slots" is their maximum number. This function returns how
 * many holders the entries in flight may add to the lock. It returns SIZE_MAX if one of those entries does more than
 * add a holder, or asks for another number of slots.
 *
 * The result can be too high. An entry that has been applied keeps counting until no entry for this lock is in
 * flight. */
size_t lock_flight_joins(const struct lock_flight *flight, const struct lock_name *name, uint16_t slots);

/* Marks a lock as "closed". The leader does that when a request for the lock has to wait for the entries in flight.
 * Until those entries are applied, the leader accepts no other request for a closed lock, because that request would
 * overtake the one that waits (SAFETY.md F4). */
void lock_flight_close(struct lock_flight *flight, const struct lock_name *name);
bool lock_flight_is_closed(const struct lock_flight *flight, const struct lock_name *name);

/* For the quotas. Returns the most that the entries in flight can add to one count of the cluster. The parameter
 * "limit" selects the count, such as the number of locks. */
size_t lock_flight_adds(const struct lock_flight *flight, enum lock_limit limit);
/* Returns an account that counts what this user's entries in flight can add, or NULL if they add nothing. */
const struct lock_account *lock_flight_account(const struct lock_flight *flight, const struct principal *principal);

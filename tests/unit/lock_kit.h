/* lock_kit.h - a lock table, what is appended and not applied to it, and short words for what is done with them. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "lock/decide.h"

extern struct lock_table *table;
extern struct lock_flight *flight;
extern uint64_t index_next;
extern uint32_t handle_next;

/* A fixture of check. */
void lock_setup(void);
void lock_teardown(void);

struct lock_name name_of(const char *text);
struct client_id client_of(const char *text);
struct principal principal_of(const char *text);

/* --- requests, each with a handle of its own --- */
struct lock_request request_of(enum lock_change_kind kind, const char *client, const char *lock);
struct lock_request in_session(const char *client, const char *lock, uint64_t session);
struct lock_request lease_of(const char *client, const char *lock, uint32_t ttl_ms);
/* The same, in the queue if need be. */
struct lock_request wait_of(const char *client, const char *lock, uint32_t ttl_ms);
struct lock_request of_session(enum lock_change_kind kind, const char *client, uint64_t session);
struct lock_request of_hold(enum lock_change_kind kind, const char *client, const char *lock, uint64_t token);
struct lock_request release_of(const char *client, const char *lock, uint64_t token);
struct lock_change end_of(uint64_t session, const char *client);
/* The same request, with one field changed. */
struct lock_request as(const char *principal, struct lock_request request);
struct lock_request waiting(struct lock_request request);
struct lock_request with_slots(uint16_t slots, struct lock_request request);

/* --- what becomes of them --- */
struct lock_decision decide(struct lock_request request);
/* Accepted; seen by later decisions, not yet in the table. Both return the index of the entry. */
uint64_t append(struct lock_request request);
uint64_t append_change(struct lock_change change);
/* Applies the oldest entry in flight. */
void apply_next(void);
void apply(uint64_t index, const struct lock_change *change);
/* Accepted and applied. */
uint64_t make(struct lock_request request);
uint64_t hold(const char *client, const char *lock);
uint64_t wait_for(const char *client, const char *lock);
uint64_t give_back(const char *client, const char *lock, uint64_t token);
uint64_t open_session(const char *client, uint32_t ttl_ms);
void expire(uint64_t session, const char *client);
/* What was decided before the entries in flight were applied is decided after them, too, or was decided later. */
void expect_same(const struct lock_request *request, const struct lock_decision *before, const struct lock_decision *after);

/* --- looking --- */
bool is_owned(const char *lock);
/* The client has the lock under that token. */
void expect_owner(const char *lock, const char *client, uint64_t token);
size_t queue_length(const char *lock);
/* Locks, waiters and sessions. */
uint64_t held_by(const char *client);

/* --- to the disk and back --- */
/* Loads the first SIZE bytes of the body. */
bool load_image(struct lock_table *into, const struct lock_image *image, size_t size);
/* Replaces the table with one that is made from its images, and has the same locks. */
void restart(void);
/* The second table is made from the images of the first. */
void load_all(struct lock_table *from, struct lock_table *to);
/* The same locks are there in both. */
void expect_equal(const struct lock_table *a, const struct lock_table *b);

/* events.h - what became of locks lately: granted, and free again and why, in the order of the log.
 *
 * A bounded memory of one node, for those who watch. It is no part of the state: nothing is decided by it, no base and no snapshot
 * has it, and a node that starts, or gets a snapshot, begins it anew. So it says how far back it reaches.
 *
 * Pure. An event costs a copy of its texts; no memory is asked for once the bound is reached. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/holder.h"

/* The numbers are those of the wire. All kinds but GRANTED mean that a hold has ended.
 * Clients treat an unknown kind like that, too. */
enum lock_event_kind {
        LOCK_EVENT_GRANTED = 1,
        LOCK_EVENT_RELEASED = 2,             /* its owner gave it back */
        LOCK_EVENT_EXPIRED = 3,              /* nobody renewed the session or lease that it was held in */
        LOCK_EVENT_CLOSED = 4,               /* the client ended that session or lease */
        LOCK_EVENT_BROKEN = 5,               /* an operator took it away */
};

/* Texts and holder are borrowed: from the ring until it changes. */
struct lock_event {
        enum lock_event_kind kind;
        uint32_t ttl_ms;                     /* of the session; 0: none */
        uint64_t index, wall_ms;             /* of the entry that did it */
        uint64_t token;                      /* of the hold that began or ended */
        uint64_t session;                    /* in which it is held, or was; 0: none */
        uint64_t lasted_ms;                  /* the hold that ended, or the wait for what was granted; 0: its holder did not wait */
        const char *name, *client;           /* the client: whose hold it is, or was. Not zero-terminated */
        uint8_t name_size, client_size;
        uint16_t slots;                      /* as which it is held */
        struct holder_view holder;           /* GRANTED */
        bool is_repeated;                    /* GRANTED: the hold is not new, but its note is */
};

/* How many holds or waits lasted how long, including time without a leader. */
#define LOCK_SPANS 16
struct lock_spans {
        uint64_t counts[LOCK_SPANS + 1];     /* by the first bound that they did not exceed; the last one is of all others */
        uint64_t sum_ms;
};
extern const uint64_t lock_span_bounds_ms[LOCK_SPANS];

struct lock_events;

/* Where a reader stands. Of use only until the ring changes. */
struct lock_events_cursor {
        uint64_t chunk;
        size_t offset;
};

/* Empty; complete for whoever has seen everything up to and with floor. */
struct lock_events *lock_events_new(uint64_t floor);
/* Accepts NULL. Returns NULL. */
struct lock_events *lock_events_free(struct lock_events *events);
/* As lock_events_new: a state took the place of what led to it. */
void lock_events_clear(struct lock_events *events, uint64_t floor);
/* Remembers at most so many bytes from here on, LIMIT_EVENTS_BYTES at first. What is too much goes at once. */
void lock_events_limit(struct lock_events *events, size_t bytes);
/* lock_events_add calls listener with each grant from here on, also if the ring soon forgets it. */
typedef void lock_events_listener(void *context, const struct lock_event *event);
void lock_events_listen(struct lock_events *events, lock_events_listener *listener, void *context);
/* In the order of the index; of one entry at most LIMIT_ENTRY_RECORDS. The oldest make room. */
void lock_events_add(struct lock_events *events, const struct lock_event *event);

/* How many of this kind were ever added. */
uint64_t lock_events_count(const struct lock_events *events, enum lock_event_kind kind);
/* How long finished holds lasted, and waits that ended with a grant. Counted since lock_events_new. */
const struct lock_spans *lock_events_holds(const struct lock_events *events);
const struct lock_spans *lock_events_waits(const struct lock_events *events);
/* All events of entries after this one are here. */
uint64_t lock_events_floor(const struct lock_events *events);
/* How often it was cleared. */
uint64_t lock_events_generation(const struct lock_events *events);
/* To the first event of an entry after this one, which is not below the floor. O(log n), and a walk of one chunk. */
struct lock_events_cursor lock_events_seek(const struct lock_events *events, uint64_t after);
/* The event there, and a step on. False: there is none any more. */
bool lock_events_next(const struct lock_events *events, struct lock_events_cursor *cursor, struct lock_event *ret_event);

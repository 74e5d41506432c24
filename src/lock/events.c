#include "lock/events.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"

#define CHUNK_BYTES 65536
#define CHUNKS (LIMIT_EVENTS_BYTES / CHUNK_BYTES)

/* An event in a chunk, with its texts and its holder behind it. */
struct item {
        uint64_t index, wall_ms, token, session;
        uint32_t ttl_ms;
        uint16_t size;                       /* of all, rounded up to the next item */
        uint16_t holder_size, slots;
        uint8_t kind, name_size, client_size;
        uint8_t data[];
};

struct chunk {
        uint64_t last;                       /* index of its last event */
        size_t used;
        _Alignas(struct item) uint8_t data[CHUNK_BYTES];
};

struct lock_events {
        struct chunk *chunks[CHUNKS];        /* number n at n modulo their count; NULL: not in use */
        uint64_t oldest, end;                /* the numbers of those in use */
        uint64_t most;                       /* so many are in use at most */
        uint64_t floor, generation;
        uint64_t last;                       /* index of the newest event */
        size_t run;                          /* events of that index */
        uint64_t counts[LOCK_EVENT_BROKEN + 1];      /* by kind */
        struct lock_spans holds, waits;
        lock_events_listener *listener;      /* or NULL */
        void *context;
};

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
const uint64_t lock_span_bounds_ms[LOCK_SPANS] = { 10,          100,         SECOND, 5 * SECOND, 10 * SECOND, 30 * SECOND, MINUTE,    5 * MINUTE,
                                                   10 * MINUTE, 30 * MINUTE, HOUR,   3 * HOUR,   6 * HOUR,    12 * HOUR,   24 * HOUR, 168 * HOUR };

struct lock_events *lock_events_new(uint64_t floor)
{
        struct lock_events *events = alloc_zeroed(1, sizeof(*events));

        events->floor = floor;
        events->most = CHUNKS;
        return events;
}

struct lock_events *lock_events_free(struct lock_events *events)
{
        if (!events)
                return NULL;
        lock_events_clear(events, 0);
        free(events);
        return NULL;
}

static struct chunk *chunk_at(const struct lock_events *events, uint64_t number)
{
        return events->chunks[number % CHUNKS];
}

/* It is the caller's. The floor rises to its last entry. If that has events in the next chunk, too, they count no more. */
static struct chunk *take_oldest(struct lock_events *events)
{
        struct chunk *chunk = chunk_at(events, events->oldest);

        events->chunks[events->oldest++ % CHUNKS] = NULL;
        events->floor = chunk->last;
        return chunk;
}

static void shrink_to(struct lock_events *events, uint64_t chunks)
{
        while (events->end - events->oldest > chunks)
                free(take_oldest(events));
}

void lock_events_limit(struct lock_events *events, size_t bytes)
{
        assert(bytes >= CHUNK_BYTES && bytes <= LIMIT_EVENTS_BYTES);
        events->most = bytes / CHUNK_BYTES;
        shrink_to(events, events->most);
}

void lock_events_listen(struct lock_events *events, lock_events_listener *listener, void *context)
{
        events->listener = listener;
        events->context = context;
}

void lock_events_clear(struct lock_events *events, uint64_t floor)
{
        shrink_to(events, 0);
        events->floor = floor;
        events->last = floor;
        events->run = 0;
        events->generation++;
}

static struct chunk *begin_chunk(struct lock_events *events)
{
        bool full = events->end - events->oldest == events->most;
        struct chunk *chunk = full ? take_oldest(events) : alloc_zeroed(1, sizeof(*chunk));

        chunk->used = 0;
        events->chunks[events->end++ % CHUNKS] = chunk;
        return chunk;
}

static size_t size_of(const struct lock_event *event)
{
        size_t size = sizeof(struct item) + event->name_size + event->client_size + event->holder.size;

        return (size + _Alignof(struct item) - 1) & ~(_Alignof(struct item) - 1);
}

static void count_entry(struct lock_events *events, uint64_t index)
{
        assert(index > events->floor && index >= events->last);
        events->run = index == events->last ? events->run + 1 : 1;
        events->last = index;
        assert(events->run <= LIMIT_ENTRY_RECORDS);
}

static void count_span(struct lock_spans *spans, uint64_t ms)
{
        size_t at = 0;

        while (at < LOCK_SPANS && ms > lock_span_bounds_ms[at])
                at++;
        spans->counts[at]++;
        spans->sum_ms += ms;
}

void lock_events_add(struct lock_events *events, const struct lock_event *event)
{
        struct chunk *chunk = events->end > events->oldest ? chunk_at(events, events->end - 1) : NULL;
        size_t size = size_of(event);
        struct item *item;

        count_entry(events, event->index);
        if (event->kind == LOCK_EVENT_GRANTED && !event->is_repeated && events->listener)
                events->listener(events->context, event);
        events->counts[event->kind] += !event->is_repeated;
        if (event->kind != LOCK_EVENT_GRANTED)
                count_span(&events->holds, event->lasted_ms);
        else if (event->lasted_ms > 0)
                count_span(&events->waits, event->lasted_ms);
        if (!chunk || CHUNK_BYTES - chunk->used < size)
                chunk = begin_chunk(events);
        item = (struct item *)(void *)(chunk->data + chunk->used);
        *item = (struct item){
                .index = event->index,
                .wall_ms = event->wall_ms,
                .token = event->token,
                .session = event->session,
                .ttl_ms = event->ttl_ms,
                .slots = event->slots,
                .size = (uint16_t)size,
                .holder_size = event->holder.size,
                .kind = (uint8_t)event->kind,
                .name_size = event->name_size,
                .client_size = event->client_size,
        };
        memcpy(item->data, event->name, event->name_size);
        memcpy(item->data + event->name_size, event->client, event->client_size);
        if (event->holder.size > 0)
                memcpy(item->data + event->name_size + event->client_size, event->holder.data, event->holder.size);
        chunk->used += size;
        chunk->last = event->index;
}

uint64_t lock_events_count(const struct lock_events *events, enum lock_event_kind kind)
{
        return events->counts[kind];
}

const struct lock_spans *lock_events_holds(const struct lock_events *events)
{
        return &events->holds;
}

const struct lock_spans *lock_events_waits(const struct lock_events *events)
{
        return &events->waits;
}

uint64_t lock_events_floor(const struct lock_events *events)
{
        return events->floor;
}

uint64_t lock_events_generation(const struct lock_events *events)
{
        return events->generation;
}

static const struct item *item_at(const struct lock_events *events, const struct lock_events_cursor *cursor)
{
        return (const struct item *)(const void *)(chunk_at(events, cursor->chunk)->data + cursor->offset);
}

struct lock_events_cursor lock_events_seek(const struct lock_events *events, uint64_t after)
{
        uint64_t low = events->oldest, high = events->end;
        struct lock_events_cursor cursor;

        assert(after >= events->floor);
        while (low < high) {
                uint64_t middle = low + (high - low) / 2;

                if (chunk_at(events, middle)->last > after)
                        high = middle;
                else
                        low = middle + 1;
        }
        cursor = (struct lock_events_cursor){ .chunk = low };
        while (low < events->end && item_at(events, &cursor)->index <= after)
                cursor.offset += item_at(events, &cursor)->size;
        return cursor;
}

bool lock_events_next(const struct lock_events *events, struct lock_events_cursor *cursor, struct lock_event *ret_event)
{
        const struct item *item;

        if (cursor->chunk < events->end && cursor->offset == chunk_at(events, cursor->chunk)->used)
                *cursor = (struct lock_events_cursor){ .chunk = cursor->chunk + 1 };
        if (cursor->chunk >= events->end)
                return false;
        item = item_at(events, cursor);
        *ret_event = (struct lock_event){
                .kind = (enum lock_event_kind)item->kind,
                .ttl_ms = item->ttl_ms,
                .slots = item->slots,
                .index = item->index,
                .wall_ms = item->wall_ms,
                .token = item->token,
                .session = item->session,
                .name = (const char *)item->data,
                .client = (const char *)item->data + item->name_size,
                .name_size = item->name_size,
                .client_size = item->client_size,
                .holder = { .data = item->data + item->name_size + item->client_size, .size = item->holder_size },
        };
        cursor->offset += item->size;
        return true;
}

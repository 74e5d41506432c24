#include "lock/table.h"

#include <assert.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "lock/record.h"
#include "lock/roll_call.h"
#include "lock/service_holds.h"

static int compare_text(const char *a, size_t a_size, const char *b, size_t b_size)
{
        int order = memcmp(a, b, MIN(a_size, b_size));

        return order ? order : (a_size > b_size) - (a_size < b_size);
}

static int compare_numbers(uint64_t a, uint64_t b)
{
        return (a > b) - (a < b);
}

static int compare_locks(const struct lock_record *a, const struct lock_record *b)
{
        int order = compare_text(a->name, a->name_size, b->name, b->name_size);

        return order ? order : compare_numbers(a->token, b->token);
}

static int compare_waited(const struct waited_record *a, const struct waited_record *b)
{
        int order = compare_numbers(a->lock->waiter, b->lock->waiter);

        return order ? order : compare_text(a->lock->name, a->lock->name_size, b->lock->name, b->lock->name_size);
}

static int compare_clients(const struct client_record *a, const struct client_record *b)
{
        return compare_text(a->id.text, a->id.size, b->id.text, b->id.size);
}

static int compare_sessions(const struct session_record *a, const struct session_record *b)
{
        return compare_numbers(a->id, b->id);
}

static int compare_waiters(const struct waiter_record *a, const struct waiter_record *b)
{
        return compare_numbers(a->id, b->id);
}

static int compare_queues(const struct queue_record *a, const struct queue_record *b)
{
        return compare_text(a->name.text, a->name.size, b->name.text, b->name.size);
}

static int compare_periods(const struct period_record *a, const struct period_record *b)
{
        return compare_text(a->name, a->name_size, b->name, b->name_size);
}

static int compare_period_ends(const struct period_record *a, const struct period_record *b)
{
        int order = compare_numbers(a->forget_ms, b->forget_ms);

        return order ? order : compare_periods(a, b);
}

static int compare_delays(const struct delay_record *a, const struct delay_record *b)
{
        return compare_text(a->name.text, a->name.size, b->name.text, b->name.size);
}

static int compare_delay_ends(const struct delay_record *a, const struct delay_record *b)
{
        int order = (a->end_ms > b->end_ms) - (a->end_ms < b->end_ms);

        return order ? order : compare_delays(a, b);
}

RB_GENERATE_INTERNAL(lock_tree, lock_record, node, compare_locks, _unused_ static)
RB_GENERATE_INTERNAL(waited_tree, waited_record, node, compare_waited, _unused_ static)
RB_GENERATE_INTERNAL(client_tree, client_record, node, compare_clients, _unused_ static)
RB_GENERATE_INTERNAL(session_record_tree, session_record, node, compare_sessions, _unused_ static)
RB_GENERATE_INTERNAL(waiter_tree, waiter_record, node, compare_waiters, _unused_ static)
RB_GENERATE_INTERNAL(queue_tree, queue_record, node, compare_queues, _unused_ static)
RB_GENERATE_INTERNAL(period_record_tree, period_record, node, compare_periods, _unused_ static)
RB_GENERATE_INTERNAL(period_end_tree, period_record, by_end, compare_period_ends, _unused_ static)
RB_GENERATE_INTERNAL(delay_record_tree, delay_record, node, compare_delays, _unused_ static)
RB_GENERATE_INTERNAL(delay_end_tree, delay_record, by_end, compare_delay_ends, _unused_ static)

struct lock_table *lock_table_new(void)
{
        struct lock_table *table = alloc_zeroed(1, sizeof(*table));

        RB_INIT(&table->locks);
        RB_INIT(&table->waited);
        RB_INIT(&table->service_holds);
        RB_INIT(&table->service_waits);
        RB_INIT(&table->clients);
        RB_INIT(&table->sessions);
        RB_INIT(&table->roll_calls);
        RB_INIT(&table->needs);
        RB_INIT(&table->waiters);
        RB_INIT(&table->queues);
        TAILQ_INIT(&table->held_up);
        RB_INIT(&table->periods);
        RB_INIT(&table->period_ends);
        RB_INIT(&table->delays);
        RB_INIT(&table->delay_ends);
        RB_INIT(&table->accounts);
        TAILQ_INIT(&table->ended);
        table->promise.record.kind = LOCK_IMAGE_PROMISE;
        TAILQ_INIT(&table->idle);
        TAILQ_INIT(&table->by_age);
        return table;
}

struct lock_table *lock_table_free(struct lock_table *table)
{
        struct lock_record *lock, *next_lock;
        struct client_record *client, *next_client;
        struct result_record *result;
        struct session_record *session, *next_session;
        struct waiter_record *waiter, *next_waiter;
        struct queue_record *queue, *next_queue;
        struct period_record *period, *next_period;
        struct delay_record *delay, *next_delay;
        struct record *record;

        if (!table)
                return NULL;
        lock_table_forget_roll_calls(table);
        lock_table_forget_needs(table);
        /* What is deleted but still dirty is in no tree any more. */
        while ((record = lock_table_take_dirty(table)))
                if (record->deleted)
                        free(record);
        free(table->dirty.records);
        RB_FOREACH_SAFE(lock, lock_tree, &table->locks, next_lock) {
                lock_table_drop_lock(table, lock);
                free(lock);
        }
        RB_FOREACH_SAFE(client, client_tree, &table->clients, next_client) {
                RB_REMOVE(client_tree, &table->clients, client);
                free(client);
        }
        while ((result = TAILQ_FIRST(&table->by_age))) {
                TAILQ_REMOVE(&table->by_age, result, age);
                free(result);
        }
        RB_FOREACH_SAFE(session, session_record_tree, &table->sessions, next_session) {
                RB_REMOVE(session_record_tree, &table->sessions, session);
                free(session);
        }
        RB_FOREACH_SAFE(waiter, waiter_tree, &table->waiters, next_waiter) {
                service_holds_forget_waiter(table, waiter);
                lock_table_drop_waiter(table, waiter);
                free(waiter);
        }
        RB_FOREACH_SAFE(queue, queue_tree, &table->queues, next_queue) {
                RB_REMOVE(queue_tree, &table->queues, queue);
                free(queue);
        }
        RB_FOREACH_SAFE(period, period_record_tree, &table->periods, next_period) {
                RB_REMOVE(period_record_tree, &table->periods, period);
                free(period->job);
                free(period);
        }
        RB_FOREACH_SAFE(delay, delay_record_tree, &table->delays, next_delay) {
                RB_REMOVE(delay_record_tree, &table->delays, delay);
                free(delay);
        }
        lock_accounts_done(&table->accounts);
        lock_rules_done(&table->rules);
        free(table);
        return NULL;
}

/* --- dirty records --- */

void lock_table_mark_dirty(struct lock_table *table, struct record *record)
{
        struct dirty_list *dirty = &table->dirty;

        if (record->is_dirty)
                return;
        table->clean_sum -= record->hash;
        record->is_dirty = true;
        record->place = (uint32_t)dirty->end;
        ARRAY_RESERVE(dirty->records, dirty->capacity, dirty->end + 1);
        dirty->records[dirty->end++] = record;
        dirty->count++;
        if (record->kind == LOCK_IMAGE_LOCK)
                dirty->locks++;
}

size_t lock_table_dirty_lock_count(const struct lock_table *table)
{
        return table->dirty.locks;
}

static void mark_clean(struct lock_table *table, struct record *record)
{
        struct dirty_list *dirty = &table->dirty;

        dirty->records[record->place] = NULL;
        record->is_dirty = false;
        record->hash = 0;
        dirty->count--;
        if (record->kind == LOCK_IMAGE_LOCK)
                dirty->locks--;
        if (dirty->count == 0)
                dirty->first = dirty->end = dirty->busy_clients = 0;
}

struct record *lock_table_take_dirty(struct lock_table *table)
{
        struct dirty_list *dirty = &table->dirty;
        struct record *record;

        if (dirty->count == 0)
                return NULL;
        while (!dirty->records[dirty->first])
                dirty->first++;
        record = dirty->records[dirty->first];
        mark_clean(table, record);
        return record;
}

void lock_table_bury(struct lock_table *table, struct record *record)
{
        if (!record->persisted) {
                if (record->is_dirty)
                        mark_clean(table, record);
                table->clean_sum -= record->hash;
                free(record);
                return;
        }
        record->deleted = true;
        lock_table_mark_dirty(table, record);
}

/* --- the kinds of record --- */

static bool is_named(const struct lock_record *lock, const struct lock_name *name)
{
        return lock->name_size == name->size && memcmp(lock->name, name->text, name->size) == 0;
}

struct lock_record *lock_table_get_lock(const struct lock_table *table, const struct lock_name *name)
{
        struct lock_record *lock = lock_table_seek_lock(table, name->text, name->size, 0, false);

        return lock && is_named(lock, name) ? lock : NULL;
}

struct lock_record *lock_table_get_hold(const struct lock_table *table, const struct lock_name *name, uint64_t token)
{
        struct lock_record *lock = lock_table_seek_lock(table, name->text, name->size, token, false);

        return lock && lock->token == token && is_named(lock, name) ? lock : NULL;
}

/* The first lock by name, from this name on, that this waiter got. */
static struct lock_record *seek_waited(const struct lock_table *table, uint64_t waiter, const char *name, size_t size)
{
        const struct waited_record *waited = RB_ROOT(&table->waited);
        struct lock_record *found = NULL;

        while (waited) {
                int order = compare_numbers(waiter, waited->lock->waiter);

                if (order == 0)
                        order = compare_text(name, size, waited->lock->name, waited->lock->name_size);
                if (order <= 0)
                        found = waited->lock;
                waited = order <= 0 ? RB_LEFT(waited, node) : RB_RIGHT(waited, node);
        }
        return found && found->waiter == waiter ? found : NULL;
}

struct lock_record *lock_table_get_waited(const struct lock_table *table, const struct lock_name *name, uint64_t waiter)
{
        struct lock_record *lock = seek_waited(table, waiter, name->text, name->size);

        return lock && is_named(lock, name) ? lock : NULL;
}

struct lock_record *lock_table_first_waited(const struct lock_table *table, uint64_t waiter)
{
        return seek_waited(table, waiter, "", 0);
}

struct lock_record *lock_table_next_lock(struct lock_record *lock)
{
        return RB_NEXT(lock_tree, unused, lock);
}

struct lock_record *lock_table_next_holder(struct lock_record *lock)
{
        struct lock_record *next = lock->crowd ? RB_NEXT(lock_tree, unused, lock) : NULL;

        return next && next->crowd == lock->crowd ? next : NULL;
}

bool lock_record_has_room(const struct lock_record *held, uint16_t slots)
{
        return !held || (slots != 0 && held->crowd && held->crowd->slots == slots && held->crowd->count < slots_capacity(slots));
}

bool lock_table_has_room(const struct lock_table *table, const struct lock_name *name, uint16_t slots)
{
        return lock_record_has_room(lock_table_get_lock(table, name), slots);
}

struct client_record *lock_table_get_client(const struct lock_table *table, const struct client_id *id)
{
        struct client_record probe = { .id = *id };

        return RB_FIND(client_tree, (struct client_tree *)&table->clients, &probe);
}

struct holder_view lock_record_holder(const struct lock_record *lock)
{
        const uint8_t *first = (const uint8_t *)lock->name + lock->name_size + 1;

        return (struct holder_view){ .data = lock->new_holder ? lock->new_holder : first, .size = lock->holder_size };
}

void lock_table_set_holder(struct lock_table *table, struct lock_record *lock, struct holder_view holder)
{
        lock_account_add(lock->account, LOCK_LIMIT_BYTES, holder.size);
        lock_account_take(&table->accounts, lock->account, LOCK_LIMIT_BYTES, lock->holder_size);
        free(lock->new_holder);
        lock->new_holder = holder.size > 0 ? memcpy(alloc_zeroed(1, holder.size), holder.data, holder.size) : NULL;
        lock->holder_size = holder.size;
        service_holds_enter(table, lock);
        lock_table_mark_dirty(table, &lock->record);
}

static struct lock_record *new_lock(const struct hold *hold)
{
        struct lock_record *lock = alloc_zeroed(1, SIZE_WITH(struct lock_record, name, hold->name->size + 1u + hold->holder.size));

        lock->record.kind = hold->slots == 0 ? LOCK_IMAGE_LOCK : LOCK_IMAGE_SHARE;
        memcpy(lock->name, hold->name->text, hold->name->size);
        if (hold->holder.size > 0)
                memcpy(lock->name + hold->name->size + 1, hold->holder.data, hold->holder.size);
        lock->name_size = hold->name->size;
        lock->holder_size = hold->holder.size;
        lock->owner = hold->owner;
        lock->token = hold->token;
        lock->waiter = hold->waiter;
        return lock;
}

static void join_crowd(struct lock_record *lock, const struct lock_record *held, uint16_t slots)
{
        if (held) {
                lock->crowd = held->crowd;
        } else {
                lock->crowd = alloc_zeroed(1, sizeof(*lock->crowd));
                lock->crowd->slots = slots;
        }
        lock->crowd->count++;
}

/* False: this waiter has got a lock of this name already. */
static bool add_waited(struct lock_table *table, struct lock_record *lock)
{
        struct waited_record *waited = alloc_zeroed(1, sizeof(*waited));

        waited->lock = lock;
        if (!RB_INSERT(waited_tree, &table->waited, waited))
                return true;
        free(waited);
        return false;
}

static void drop_waited(struct lock_table *table, struct lock_record *lock)
{
        struct waited_record probe = { .lock = lock };
        struct waited_record *waited = RB_FIND(waited_tree, &table->waited, &probe);

        RB_REMOVE(waited_tree, &table->waited, waited);
        free(waited);
}

struct lock_record *lock_table_add_lock(struct lock_table *table, const struct hold *hold)
{
        struct lock_record *held = lock_table_get_lock(table, hold->name);
        struct lock_record *lock;

        if (!lock_record_has_room(held, hold->slots))
                return NULL;
        lock = new_lock(hold);
        if (RB_INSERT(lock_tree, &table->locks, lock)) {
                free(lock);
                return NULL;
        }
        if (lock->waiter != 0 && !add_waited(table, lock)) {
                RB_REMOVE(lock_tree, &table->locks, lock);
                free(lock);
                return NULL;
        }
        if (hold->slots != 0)
                join_crowd(lock, held, hold->slots);
        service_holds_enter(table, lock);
        hold->owner->held++;
        lock_table_charge(table, &lock->account, hold->principal, LOCK_LIMIT_LOCKS);
        lock_account_add(lock->account, LOCK_LIMIT_BYTES, (size_t)lock->name_size + lock->holder_size);
        table->lock_count++;
        return lock;
}

struct client_record *lock_table_add_client(struct lock_table *table, const struct client_id *id)
{
        struct client_record *client = alloc_zeroed(1, sizeof(*client));

        client->record.kind = LOCK_IMAGE_CLIENT;
        client->id = *id;
        if (RB_INSERT(client_tree, &table->clients, client)) {
                free(client);
                return NULL;
        }
        table->client_count++;
        return client;
}

struct session_record *lock_table_add_session(struct lock_table *table, uint64_t id, struct holder_view holder)
{
        struct session_record *session = alloc_zeroed(1, sizeof(*session) + holder.size);

        session->record.kind = LOCK_IMAGE_SESSION;
        session->id = id;
        session->holder_size = holder.size;
        if (holder.size > 0)
                memcpy(session->holder, holder.data, holder.size);
        TAILQ_INIT(&session->locks);
        TAILQ_INIT(&session->waiters);
        if (RB_INSERT(session_record_tree, &table->sessions, session)) {
                free(session);
                return NULL;
        }
        table->session_count++;
        return session;
}

struct session_record *lock_table_get_session(const struct lock_table *table, uint64_t id)
{
        struct session_record probe = { .id = id };

        return RB_FIND(session_record_tree, (struct session_record_tree *)&table->sessions, &probe);
}

struct session_record *lock_table_session_after(const struct lock_table *table, uint64_t id)
{
        struct session_record probe = { .id = id + 1 };

        return id == UINT64_MAX ? NULL : RB_NFIND(session_record_tree, (struct session_record_tree *)&table->sessions, &probe);
}

struct session_record *lock_table_walk_sessions(struct lock_table *table, struct session_record *session)
{
        return session ? RB_NEXT(session_record_tree, &table->sessions, session) : RB_MIN(session_record_tree, &table->sessions);
}

struct waiter_record *lock_table_waiter_after(const struct lock_table *table, uint64_t id)
{
        struct waiter_record probe = { .id = id + 1 };

        return id == UINT64_MAX ? NULL : RB_NFIND(waiter_tree, (struct waiter_tree *)&table->waiters, &probe);
}

struct waiter_record *lock_table_get_waiter(const struct lock_table *table, uint64_t id)
{
        struct waiter_record probe = { .id = id };

        return RB_FIND(waiter_tree, (struct waiter_tree *)&table->waiters, &probe);
}

struct queue_record *lock_table_get_queue(const struct lock_table *table, const struct lock_name *name)
{
        struct queue_record probe;

        probe.name = *name;
        return RB_FIND(queue_tree, (struct queue_tree *)&table->queues, &probe);
}

struct queue_record *lock_table_next_queue(struct lock_table *table, struct queue_record *queue)
{
        return queue ? RB_NEXT(queue_tree, &table->queues, queue) : RB_MIN(queue_tree, &table->queues);
}

/* Holds and queues are both sorted by name, so each of them says where the search in the other one continues. */
bool lock_table_next_waited(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view)
{
        struct queue_record probe, *queue;

        while (lock_table_next(table, prefix->text, prefix->size, view->name, view->name_size, view->token, view)) {
                (void)lock_name_set(&probe.name, view->name, view->name_size);
                queue = RB_NFIND(queue_tree, (struct queue_tree *)&table->queues, &probe);
                if (!queue || compare_queues(queue, &probe) == 0)
                        return queue != NULL;
                *view = (struct lock_view){ .name = queue->name.text, .name_size = queue->name.size };
        }
        return false;
}

static struct queue_record *need_queue(struct lock_table *table, const struct lock_name *name)
{
        struct queue_record *queue = lock_table_get_queue(table, name);

        if (queue)
                return queue;
        queue = alloc_zeroed(1, sizeof(*queue));
        queue->name = *name;
        TAILQ_INIT(&queue->places);
        TAILQ_INIT(&queue->aside);
        (void)RB_INSERT(queue_tree, &table->queues, queue);
        return queue;
}

struct place *lock_table_place(const struct waiter_record *waiter, unsigned i)
{
        return i == 0 ? (struct place *)&waiter->first : i <= waiter->further_count ? &waiter->further[i - 1] : NULL;
}

static void stand_in(struct lock_table *table, struct waiter_record *waiter, struct place *place, const struct lock_name *name)
{
        place->waiter = waiter;
        place->queue = need_queue(table, name);
        TAILQ_INSERT_TAIL(&place->queue->places, place, in_queue);
        place->queue->count++;
}

void lock_table_step_aside(struct place *place)
{
        TAILQ_REMOVE(&place->queue->places, place, in_queue);
        TAILQ_INSERT_TAIL(&place->queue->aside, place, in_queue);
        place->is_aside = true;
}

struct waiter_record *lock_table_add_waiter(struct lock_table *table, uint64_t id, const struct lock_name *name, struct names_view further,
                                            struct client_record *client, struct session_record *session, struct holder_view holder)
{
        struct lock_name next;
        struct waiter_record *waiter = alloc_zeroed(1, sizeof(*waiter) + holder.size);

        waiter->record.kind = LOCK_IMAGE_WAITER;
        waiter->id = id;
        waiter->client = client;
        waiter->session = session;
        waiter->holder_size = holder.size;
        if (holder.size > 0)
                memcpy(waiter->holder, holder.data, holder.size);
        if (RB_INSERT(waiter_tree, &table->waiters, waiter)) {
                free(waiter);
                return NULL;
        }
        stand_in(table, waiter, &waiter->first, name);
        if (further.count > 0)
                waiter->further = alloc_zeroed(further.count, sizeof(waiter->further[0]));
        while (names_view_take(&further, &next))
                stand_in(table, waiter, &waiter->further[waiter->further_count++], &next);
        service_holds_enter_waiter(table, waiter);
        TAILQ_INSERT_TAIL(&session->waiters, waiter, in_session);
        session->held++;
        client->held++;
        table->waiter_count++;
        return waiter;
}

/* Who gets a lock has it as one of its own, and the period with it. */
void lock_table_charge_waiter(struct lock_table *table, struct waiter_record *waiter, const struct principal *principal)
{
        const struct place *place;

        for (unsigned i = 0; (place = lock_table_place(waiter, i)); i++)
                waiter->bytes += (uint32_t)place->queue->name.size + waiter->holder_size;
        waiter->account = lock_account_of(&table->accounts, principal);
        lock_account_add(waiter->account, LOCK_LIMIT_BYTES, waiter->bytes);
        lock_account_add(waiter->account, LOCK_LIMIT_WAITERS, 1);
        lock_account_add(waiter->account, LOCK_LIMIT_LOCKS, 1u + waiter->further_count);
        lock_account_add(waiter->account, LOCK_LIMIT_PERIODS, waiter->period_ms != 0);
}

static void discharge_waiter(struct lock_table *table, struct waiter_record *waiter)
{
        if (!waiter->account)
                return;
        lock_account_take(&table->accounts, waiter->account, LOCK_LIMIT_BYTES, waiter->bytes);
        lock_account_take(&table->accounts, waiter->account, LOCK_LIMIT_PERIODS, waiter->period_ms != 0);
        lock_account_take(&table->accounts, waiter->account, LOCK_LIMIT_LOCKS, 1u + waiter->further_count);
        lock_account_take(&table->accounts, waiter->account, LOCK_LIMIT_WAITERS, 1);
}

void lock_table_charge(struct lock_table *table, struct lock_account **account, const struct principal *principal, enum lock_limit limit)
{
        struct lock_account *before = *account;

        *account = lock_account_of(&table->accounts, principal);
        lock_account_add(*account, limit, 1);
        lock_account_take(&table->accounts, before, limit, 1);
}

/* The period of this name, or with behind the first one after it. */
static struct period_record *seek_period(const struct lock_table *table, const struct lock_name *name, bool behind)
{
        struct period_record *period = RB_ROOT(&table->periods), *found = NULL;

        while (period) {
                int order = compare_text(name->text, name->size, period->name, period->name_size);

                if (order == 0 && !behind)
                        return period;
                if (order < 0 && behind)
                        found = period;
                period = order < 0 ? RB_LEFT(period, node) : RB_RIGHT(period, node);
        }
        return found;
}

struct period_record *lock_table_get_period(const struct lock_table *table, const struct lock_name *name)
{
        return seek_period(table, name, false);
}

struct period_record *lock_table_period_after(const struct lock_table *table, const struct lock_name *name)
{
        return seek_period(table, name, true);
}

struct period_record *lock_table_next_period(struct lock_table *table, struct period_record *period)
{
        return period ? RB_NEXT(period_end_tree, &table->period_ends, period) : RB_MIN(period_end_tree, &table->period_ends);
}

struct period_record *lock_table_add_period(struct lock_table *table, const struct lock_name *name, uint64_t end_ms)
{
        struct period_record *period = alloc_zeroed(1, SIZE_WITH(struct period_record, name, name->size + 1u));

        period->record.kind = LOCK_IMAGE_PERIOD;
        memcpy(period->name, name->text, name->size);
        period->name_size = name->size;
        period->end_ms = period->forget_ms = end_ms;
        if (RB_INSERT(period_record_tree, &table->periods, period)) {
                free(period);
                return NULL;
        }
        (void)RB_INSERT(period_end_tree, &table->period_ends, period);
        table->period_count++;
        return period;
}

struct delay_record *lock_table_get_delay(const struct lock_table *table, const struct lock_name *name)
{
        struct delay_record probe;

        if (table->delay_count == 0)
                return NULL;                 /* it is asked of every lock that is wanted */
        probe.name = *name;
        return RB_FIND(delay_record_tree, (struct delay_record_tree *)&table->delays, &probe);
}

static const struct delay_record *find_delay_after(const struct lock_table *table, const struct lock_name *after)
{
        struct delay_record probe = { .name = *after };
        struct delay_record *delay = RB_NFIND(delay_record_tree, (struct delay_record_tree *)&table->delays, &probe);

        return delay && strcmp(delay->name.text, after->text) == 0 ? RB_NEXT(delay_record_tree, NULL, delay) : delay;
}

static const struct queue_record *find_queue_after(const struct lock_table *table, const struct lock_name *after)
{
        struct queue_record probe = { .name = *after };
        struct queue_record *queue = RB_NFIND(queue_tree, (struct queue_tree *)&table->queues, &probe);

        return queue && strcmp(queue->name.text, after->text) == 0 ? RB_NEXT(queue_tree, NULL, queue) : queue;
}

bool lock_table_next_delayed_or_queued(const struct lock_table *table, const struct lock_name *after, struct lock_name *ret_name)
{
        const struct delay_record *delay = find_delay_after(table, after);
        const struct queue_record *queue = find_queue_after(table, after);

        if (delay && (!queue || strcmp(delay->name.text, queue->name.text) < 0))
                *ret_name = delay->name;
        else if (queue)
                *ret_name = queue->name;
        return delay || queue;
}

struct delay_record *lock_table_next_delay(struct lock_table *table, struct delay_record *delay)
{
        return delay ? RB_NEXT(delay_end_tree, &table->delay_ends, delay) : RB_MIN(delay_end_tree, &table->delay_ends);
}

struct delay_record *lock_table_add_delay(struct lock_table *table, const struct lock_name *name, uint64_t end_ms)
{
        struct delay_record *delay = alloc_zeroed(1, sizeof(*delay));

        delay->record.kind = LOCK_IMAGE_DELAY;
        delay->name = *name;
        delay->end_ms = end_ms;
        if (RB_INSERT(delay_record_tree, &table->delays, delay)) {
                free(delay);
                return NULL;
        }
        (void)RB_INSERT(delay_end_tree, &table->delay_ends, delay);
        table->delay_count++;
        return delay;
}

void lock_table_add_ended(struct lock_table *table, struct session_record *session)
{
        TAILQ_INSERT_TAIL(&table->ended, session, end);
        table->ended_with_delay += session->delay_ms != 0;
}

void lock_table_remove_ended(struct lock_table *table, struct session_record *session)
{
        TAILQ_REMOVE(&table->ended, session, end);
        table->ended_with_delay -= session->delay_ms != 0;
}

void lock_table_forget_session(struct lock_table *table, struct session_record *session)
{
        RB_REMOVE(session_record_tree, &table->sessions, session);
        lock_account_take(&table->accounts, session->account, LOCK_LIMIT_BYTES, session->holder_size);
        lock_account_take(&table->accounts, session->account, LOCK_LIMIT_SESSIONS, 1);
        table->session_count--;
}

int lock_record_compare_grants(const struct lock_record *a, const struct lock_record *b)
{
        int order = compare_numbers(a->token, b->token);

        return order ? order : compare_text(a->name, a->name_size, b->name, b->name_size);
}

void lock_table_join_session(struct lock_record *lock, struct session_record *session)
{
        struct lock_record *before = TAILQ_LAST(&session->locks, lock_list);

        lock->session = session;
        session->held++;
        while (before && before->token == lock->token && lock_record_compare_grants(before, lock) > 0)
                before = TAILQ_PREV(before, lock_list, in_session);
        if (before)
                TAILQ_INSERT_AFTER(&session->locks, before, lock, in_session);
        else
                TAILQ_INSERT_HEAD(&session->locks, lock, in_session);
}

void lock_table_set_idle(struct lock_table *table, struct client_record *client, bool idle)
{
        if (client->is_idle) {
                TAILQ_REMOVE(&table->idle, client, idle);
                table->idle_count--;
                lock_account_take_idle(client);
        }
        client->is_idle = idle;
        if (idle) {
                TAILQ_INSERT_TAIL(&table->idle, client, idle);
                table->idle_count++;
                lock_account_add_idle(client);
        }
}

struct client_record *lock_table_next_client(struct lock_table *table, struct client_record *client)
{
        return client ? RB_NEXT(client_tree, &table->clients, client) : RB_MIN(client_tree, &table->clients);
}

/* --- out of the trees: what is taken out is the caller's --- */

void lock_table_drop_lock(struct lock_table *table, struct lock_record *lock)
{
        RB_REMOVE(lock_tree, &table->locks, lock);
        if (lock->waiter != 0)
                drop_waited(table, lock);
        service_holds_forget(table, lock);
        if (lock->crowd && --lock->crowd->count == 0)
                free(lock->crowd);
        lock_account_take(&table->accounts, lock->account, LOCK_LIMIT_BYTES, (size_t)lock->name_size + lock->holder_size);
        free(lock->new_holder);
        lock->new_holder = NULL;
        lock->holder_size = 0;
        lock_account_take(&table->accounts, lock->account, LOCK_LIMIT_LOCKS, 1);
        table->lock_count--;
}

void lock_table_drop_client(struct lock_table *table, struct client_record *client)
{
        RB_REMOVE(client_tree, &table->clients, client);
        lock_account_take(&table->accounts, client->account, LOCK_ACCOUNT_CLIENTS, 1);
        table->client_count--;
}

void lock_table_drop_waiter(struct lock_table *table, struct waiter_record *waiter)
{
        RB_REMOVE(waiter_tree, &table->waiters, waiter);
        discharge_waiter(table, waiter);
        table->waiter_count--;
        free(waiter->further);
        waiter->further = NULL;
        waiter->further_count = 0;
}

void lock_table_drop_queue(struct lock_table *table, struct queue_record *queue)
{
        RB_REMOVE(queue_tree, &table->queues, queue);
}

void lock_table_drop_period(struct lock_table *table, struct period_record *period)
{
        lock_job_drop(table, period);
        RB_REMOVE(period_record_tree, &table->periods, period);
        RB_REMOVE(period_end_tree, &table->period_ends, period);
        lock_account_take(&table->accounts, period->account, LOCK_LIMIT_PERIODS, 1);
        table->period_count--;
}

void lock_table_drop_delay(struct lock_table *table, struct delay_record *delay)
{
        RB_REMOVE(delay_record_tree, &table->delays, delay);
        RB_REMOVE(delay_end_tree, &table->delay_ends, delay);
        lock_account_take(&table->accounts, delay->account, LOCK_LIMIT_LOCKS, 1);
        table->delay_count--;
}

/* --- steps from one to the next --- */

void lock_table_move_period(struct lock_table *table, struct period_record *period, uint64_t forget_ms)
{
        RB_REMOVE(period_end_tree, &table->period_ends, period);
        period->forget_ms = forget_ms;
        (void)RB_INSERT(period_end_tree, &table->period_ends, period);
}

void lock_table_move_delay(struct lock_table *table, struct delay_record *delay, uint64_t end_ms)
{
        RB_REMOVE(delay_end_tree, &table->delay_ends, delay);
        delay->end_ms = end_ms;
        (void)RB_INSERT(delay_end_tree, &table->delay_ends, delay);
}

/* A large table does not fit into the processor's cache, so each step of a search would wait for memory. This starts
 * to load the parts of a record that a step reads. */
static void prefetch_for_search(const struct lock_record *lock)
{
        if (!lock)
                return;
        __builtin_prefetch(&lock->node);
        __builtin_prefetch(lock->name);
}

struct lock_record *lock_table_seek_lock(const struct lock_table *table, const char *name, size_t size, uint64_t token, bool behind)
{
        struct lock_record *lock = RB_ROOT(&table->locks), *found = NULL;

        while (lock) {
                int order;

                prefetch_for_search(RB_LEFT(lock, node));
                prefetch_for_search(RB_RIGHT(lock, node));
                order = compare_text(name, size, lock->name, lock->name_size);
                if (order == 0)
                        order = compare_numbers(token, lock->token);
                if (order < 0 || (order == 0 && !behind)) {
                        found = lock;
                        lock = RB_LEFT(lock, node);
                } else {
                        lock = RB_RIGHT(lock, node);
                }
        }
        return found;
}

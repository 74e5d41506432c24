#include "unit/lock_kit.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"

struct lock_table *table;
struct lock_flight *flight;
uint64_t index_next;
uint32_t handle_next;

/* The entries in flight, by their index. */
static struct lock_change appended[8];
static uint64_t last_applied;

void lock_setup(void)
{
        table = lock_table_new();
        flight = lock_flight_new();
        index_next = 1;
        handle_next = 1;
        last_applied = 0;
}

void lock_teardown(void)
{
        lock_flight_free(flight);
        lock_table_free(table);
}

struct lock_name name_of(const char *text)
{
        struct lock_name name = { 0 };

        ck_assert(lock_name_set(&name, text, strlen(text)));
        return name;
}

struct client_id client_of(const char *text)
{
        struct client_id client = { 0 };

        ck_assert(client_id_set(&client, text, strlen(text)));
        return client;
}

struct principal principal_of(const char *text)
{
        struct principal principal = { 0 };

        ck_assert(principal_set(&principal, text, strlen(text)));
        return principal;
}

struct lock_request request_of(enum lock_change_kind kind, const char *client, const char *lock)
{
        struct lock_request request = { .kind = kind, .seq = 1, .client = client_of(client) };

        memcpy(request.handle.bytes, &handle_next, sizeof(handle_next));
        handle_next++;
        if (lock)
                request.name = name_of(lock);
        return as("uid:1", request);
}

struct lock_request as(const char *principal, struct lock_request request)
{
        request.principal = principal_of(principal);
        return request;
}

struct lock_request waiting(struct lock_request request)
{
        request.wait = true;
        return request;
}

struct lock_request with_slots(uint16_t slots, struct lock_request request)
{
        request.slots = slots;
        return request;
}

struct lock_decision decide(struct lock_request request)
{
        struct lock_decision decision;

        lock_decide(table, flight, &request, &decision);
        return decision;
}

uint64_t append_change(struct lock_change change)
{
        appended[index_next % ARRAY_SIZE(appended)] = change;
        lock_flight_add(flight, table, index_next, &change);
        return index_next++;
}

uint64_t append(struct lock_request request)
{
        struct lock_decision decision = decide(request);

        ck_assert_int_eq(decision.outcome, LOCK_ACCEPTED);
        return append_change(decision.change);
}

void apply(uint64_t index, const struct lock_change *change)
{
        const struct lock_moment moment = { .index = index, .cluster_ms = index * 10, .wall_ms = 1000 + index };

        lock_table_apply(table, &moment, change);
        lock_flight_applied(flight, index);
        last_applied = index;
}

void apply_next(void)
{
        ck_assert_uint_le(index_next - last_applied, ARRAY_SIZE(appended));
        apply(last_applied + 1, &appended[(last_applied + 1) % ARRAY_SIZE(appended)]);
}

uint64_t make(struct lock_request request)
{
        uint64_t index = append(request);

        apply(index, &appended[index % ARRAY_SIZE(appended)]);
        return index;
}

uint64_t hold(const char *client, const char *lock)
{
        return make(request_of(LOCK_CHANGE_PREEMPT, client, lock));
}

uint64_t wait_for(const char *client, const char *lock)
{
        return make(wait_of(client, lock, 5000));
}

uint64_t give_back(const char *client, const char *lock, uint64_t token)
{
        return make(release_of(client, lock, token));
}

uint64_t open_session(const char *client, uint32_t ttl_ms)
{
        struct lock_request request = request_of(LOCK_CHANGE_OPEN, client, NULL);

        request.ttl_ms = ttl_ms;
        return make(request);
}

struct lock_request in_session(const char *client, const char *lock, uint64_t session)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, client, lock);

        request.session = session;
        return request;
}

struct lock_request lease_of(const char *client, const char *lock, uint32_t ttl_ms)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, client, lock);

        request.ttl_ms = ttl_ms;
        return request;
}

struct lock_request wait_of(const char *client, const char *lock, uint32_t ttl_ms)
{
        return waiting(lease_of(client, lock, ttl_ms));
}

struct lock_request of_hold(enum lock_change_kind kind, const char *client, const char *lock, uint64_t token)
{
        struct lock_request request = request_of(kind, client, lock);

        request.token = token;
        return request;
}

struct lock_request release_of(const char *client, const char *lock, uint64_t token)
{
        return of_hold(LOCK_CHANGE_RELEASE, client, lock, token);
}

struct lock_request of_session(enum lock_change_kind kind, const char *client, uint64_t session)
{
        struct lock_request request = request_of(kind, client, NULL);

        request.session = session;
        return request;
}

struct lock_change end_of(uint64_t session, const char *client)
{
        return (struct lock_change){ .kind = LOCK_CHANGE_EXPIRE, .session = session,
                                     .client = client_of(client), .principal = principal_of("uid:1") };
}

void expire(uint64_t session, const char *client)
{
        const struct lock_change change = end_of(session, client);

        apply(index_next++, &change);
}

bool is_owned(const char *lock)
{
        const struct lock_name name = name_of(lock);
        struct lock_view view;

        return lock_table_find(table, &name, &view);
}

void expect_owner(const char *lock, const char *client, uint64_t token)
{
        const struct lock_name name = name_of(lock);
        struct lock_view view;

        ck_assert(lock_table_find(table, &name, &view));
        ck_assert_str_eq(view.owner, client);
        ck_assert_uint_eq(view.token, token);
}

size_t queue_length(const char *lock)
{
        const struct lock_name name = name_of(lock);

        return lock_table_queue_length(table, &name);
}

uint64_t held_by(const char *client)
{
        const struct client_id id = client_of(client);
        struct lock_client_view view;

        return lock_table_find_client(table, &id, &view) ? view.held : UINT64_MAX;
}

bool load_image(struct lock_table *into, const struct lock_image *image, size_t size)
{
        return lock_table_load(into, image->kind, image->key, image->label, image->number, image->body.data, size);
}

void restart(void)
{
        struct lock_table *loaded = lock_table_new();

        load_all(table, loaded);
        ck_assert_uint_eq(lock_table_dirty_count(table), 0);
        expect_equal(table, loaded);
        lock_table_free(table);
        table = loaded;
}

void load_all(struct lock_table *from, struct lock_table *to)
{
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        while (lock_table_take_image(from, &image))
                if (!image.deleted)
                        ck_assert(load_image(to, &image, image.body.size));
        bytes_done(&image.body);
        ck_assert(lock_table_load_finish(to));
}

/* The same locks are there in both. */
void expect_equal(const struct lock_table *a, const struct lock_table *b)
{
        struct lock_view x = { .name = "" }, y = { .name = "" };

        ck_assert_uint_eq(lock_table_lock_count(a), lock_table_lock_count(b));
        ck_assert_uint_eq(lock_table_session_count(a), lock_table_session_count(b));
        while (lock_table_next(a, "", 0, x.name, x.name_size, x.token, &x)) {
                ck_assert(lock_table_next(b, "", 0, y.name, y.name_size, y.token, &y));
                ck_assert_str_eq(x.name, y.name);
                ck_assert_uint_eq(x.session, y.session);
        }
}

/* The session waited for the lock, and has got it. */
static bool has_waited(const struct lock_request *request)
{
        struct names_view further = request->further;
        struct lock_name name = request->name;
        struct lock_view view;

        do {
                if (request->session != 0 && lock_table_find_of(table, &name, NULL, request->session, &view) && view.waiter != 0)
                        return true;
        } while (names_view_take(&further, &name));
        return false;
}

/* A request that may wait joins the queue at once. An entry in flight may grant the lock to an earlier waiter of the same session, or within the period.
 * A client also gives up a wait before it is known whether the wait is over. */
static bool may_differ(const struct lock_request *request, const struct lock_decision *before, enum lock_outcome after)
{
        if (before->outcome == LOCK_LATER)
                return true;
        if (before->outcome != LOCK_ACCEPTED)
                return false;
        if (before->change.kind == LOCK_CHANGE_WAIT)
                return after == LOCK_TOO_SOON || ((after == LOCK_REENTERED || after == LOCK_HELD) && has_waited(request));
        return before->change.kind == LOCK_CHANGE_CANCEL && before->change.token != 0 && after == LOCK_REPEATED;
}

void expect_same(const struct lock_request *request, const struct lock_decision *before, const struct lock_decision *after)
{
        if (may_differ(request, before, after->outcome))
                return;
        ck_assert_int_eq(after->outcome, before->outcome);
        if (before->outcome == LOCK_ACCEPTED && !request->wait)
                ck_assert_int_eq(after->change.kind, before->change.kind);
}

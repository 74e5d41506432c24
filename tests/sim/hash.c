/* hash.c - equal lock tables have equal hashes: all that decides how they go on. */
#include <string.h>

#include "lock/needs.h"
#include "lock/record.h"
#include "lock/roll_call.h"
#include "sim.h"

static uint64_t mix(uint64_t hash, uint64_t value)
{
        hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
        return hash ^ (hash >> 29);
}

static uint64_t mix_text(uint64_t hash, const char *text, size_t size)
{
        for (size_t i = 0; i < size; i++)
                hash = (hash ^ (uint8_t)text[i]) * UINT64_C(0x100000001b3);
        return mix(hash, size);
}

/* The order of what is held in it is the order in which it is freed. */
static uint64_t mix_session(uint64_t hash, const struct session_record *session)
{
        const struct lock_record *lock;
        const struct waiter_record *waiter;

        hash = mix_text(hash, (const char *)session->holder, session->holder_size);
        TAILQ_FOREACH(lock, &session->locks, in_session)
                hash = mix(hash, lock->token);
        TAILQ_FOREACH(waiter, &session->waiters, in_session)
                hash = mix(hash, waiter->id);
        return mix(mix(hash, session->cluster_ms), session->wall_ms);
}

static uint64_t mix_needs_record(uint64_t hash, const struct lock_needs_view *view)
{
        hash = mix_text(mix_text(hash, view->host, strlen(view->host)), view->names, strlen(view->names));
        return mix(mix(mix(hash, view->edition), view->names_index), view->age_ms);
}

static uint64_t mix_needs(uint64_t hash, const struct lock_table *table)
{
        const struct lock_name lock = SIM_NEEDS_LOCK;
        struct lock_needs_view view;

        if (lock_table_find_needs(table, &lock, "", &view))
                hash = mix_needs_record(hash, &view);
        for (view.host = ""; lock_table_next_host_needs(table, &lock, view.host, &view);)
                hash = mix_needs_record(hash, &view);
        return hash;
}

uint64_t table_hash(const struct lock_table *table)
{
        const struct client_record *client = NULL;
        const struct result_record *result;
        struct period_record *period = NULL;
        struct delay_record *delay = NULL;
        struct lock_view lock = { .name = "" };
        struct lock_session_view session = { .id = 0 };
        uint64_t hash = mix_needs(1, table);

        while (lock_table_next(table, "", 0, lock.name, lock.name_size, lock.token, &lock)) {
                hash = mix_text(hash, lock.name, lock.name_size);
                hash = mix_text(hash, lock.owner, strlen(lock.owner));
                hash = mix_text(hash, lock.principal, strlen(lock.principal));
                hash = mix_text(hash, (const char *)lock.holder.data, lock.holder.size);
                hash = mix(mix(mix(hash, lock.token), lock.since_age_ms), lock.since_wall_ms);
                hash = mix(mix(mix(hash, lock.session), lock.waiter), lock.slots);
        }
        for (const struct waiter_record *waiter = lock_table_waiter_after(table, 0); waiter;
             waiter = lock_table_waiter_after(table, waiter->id)) {
                const struct place *place;

                /* Whether its queue is held up is not of the state: it says where the leader looks, and a node that has
                 * just started looks at more. */
                for (unsigned i = 0; (place = lock_table_place(waiter, i)); i++)
                        hash = mix_text(hash, place->queue->name.text, place->queue->name.size);
                hash = mix_text(hash, waiter->client->id.text, waiter->client->id.size);
                hash = mix_text(hash, waiter->account->principal.text, waiter->account->principal.size);
                hash = mix_text(hash, (const char *)waiter->holder, waiter->holder_size);
                hash = mix_text(hash, (const char *)waiter->handle.bytes, sizeof(waiter->handle.bytes));
                hash = mix(mix(mix(hash, waiter->id), waiter->session->id), waiter->seq);
                hash = mix(mix(mix(hash, waiter->age_ms), waiter->wall_ms), waiter->period_ms);
                hash = mix(hash, waiter->slots);
        }
        while (lock_table_next_session(table, session.id, &session)) {
                uint64_t silent_since_ms;

                if (lock_table_find_silence(table, session.id, &silent_since_ms))
                        hash = mix(hash, silent_since_ms);
                hash = mix_text(hash, session.client, strlen(session.client));
                hash = mix_text(hash, session.principal, strlen(session.principal));
                hash = mix(mix(mix(mix(hash, session.id), session.ttl_ms), session.delay_ms), session.held);
                hash = mix(mix(mix(mix(hash, session.lease), session.ended), session.broken), session.fixed);
                hash = mix_session(hash, lock_table_get_session(table, session.id));
        }
        while ((period = lock_table_next_period((struct lock_table *)table, period))) {
                hash = mix_text(hash, period->name, period->name_size);
                if (period->job)
                        hash = mix_text(mix(hash, period->forget_ms), (const char *)period->job->data,
                                        period->job->size);
                hash = mix_text(hash, period->client.text, period->client.size);
                hash = mix(mix(mix(hash, period->token), period->age_ms), period->end_ms);
        }
        while ((delay = lock_table_next_delay((struct lock_table *)table, delay))) {
                hash = mix_text(hash, delay->name.text, delay->name.size);
                hash = mix_text(hash, delay->client.text, delay->client.size);
                hash = mix(mix(hash, delay->token), delay->end_ms);
        }
        while ((client = lock_table_next_client((struct lock_table *)table, (struct client_record *)client))) {
                hash = mix_text(hash, client->id.text, client->id.size);
                hash = mix_text(hash, client->account->principal.text, client->account->principal.size);
                hash = mix(mix(mix(hash, client->last_index), client->held), client->is_idle);
        }
        for (size_t i = 0; i < table->rules.count; i++) {
                const struct lock_rule *rule = table->rules.sorted[i];

                hash = mix_text(mix_text(hash, rule->name.text, rule->name.size), rule->who, strlen(rule->who));
                hash = mix(mix(mix(mix_text(hash, rule->by, strlen(rule->by)), rule->index), rule->wall_ms),
                           rule->slot);
        }
        TAILQ_FOREACH(client, &table->idle, idle)
                hash = mix_text(hash, client->id.text, client->id.size);
        TAILQ_FOREACH(result, &table->by_age, age) {
                hash = mix_text(hash, (const char *)result->handle.bytes, sizeof(result->handle.bytes));
                hash = mix(mix(mix(hash, result->seq), result->kind), result->token);
                hash = mix(mix(hash, result->index), result->cluster_ms);
                hash = mix_text(hash, result->name, result->name_size);
                hash = mix_text(hash, lock_result_client(result).text, lock_result_client(result).size);
        }
        return mix(mix(mix(mix(hash, table->lock_count), table->client_count), table->result_count),
                   table->leaderless_ms);
}

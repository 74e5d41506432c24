/* fixed_worker.c - a worker sends one request after the other, each through up to three nodes. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "fixed.h"

#define PATIENCE_MS 400

static void wake_in(struct sim *sim, struct fixed_worker *worker, uint64_t ms)
{
        worker->attempt++;
        if (!sim->script)
                sim_at(sim, sim->now + ms * MS, EVENT_FIXED, worker->number, 0, worker->attempt, NULL);
}

static void rest(struct sim *sim, struct fixed_worker *worker)
{
        worker->is_busy = false;
        wake_in(sim, worker, sim_between(sim, 1, sim_chance(sim, 500) ? 20 : 200));
}

void fixed_begin(struct sim *sim)
{
        sim->fixed = alloc_zeroed(1, sizeof(*sim->fixed));
        for (unsigned i = 0; i < SIM_CLIENTS; i++) {
                sim->fixed->workers[i].number = i;
                rest(sim, &sim->fixed->workers[i]);
        }
}

void fixed_end(struct sim *sim)
{
        free(sim->fixed->asked);
        free(sim->fixed);
}

/* --- requests --- */

/* As in libdlock, a handle goes on after a yes, and not after a request without an answer. */
static void next_request_id(struct sim *sim, struct fixed_worker *worker, enum lock_change_kind kind)
{
        struct fixed_world *fixed = sim->fixed;
        struct lock_request *request = &worker->request;

        if (worker->is_busy || sim->now >= worker->handle_until || kind == LOCK_RENEW) {
                sim->handle_next++;
                memcpy(request->handle.bytes, &(uint32_t){ (uint32_t)sim->handle_next }, sizeof(uint32_t));
                request->handle.bytes[15] = 1;
                request->seq = worker->handle_until = 0;
        }
        request->seq += kind != LOCK_RENEW;
        ARRAY_RESERVE(fixed->asked, fixed->asked_capacity, fixed->asked_count + 1);
        fixed->asked[fixed->asked_count++] = (struct fixed_asked){ request->handle, request->seq, .at = sim->now };
}

struct lock_request *fixed_prepare(struct sim *sim, struct fixed_worker *worker, enum lock_change_kind kind,
                                   unsigned lock)
{
        struct lock_request *request = &worker->request;
        uint64_t token = history_token(sim, lock);
        char user[32];

        next_request_id(sim, worker, kind);
        *request = (struct lock_request){
                .kind = kind, .handle = request->handle, .seq = request->seq, .name = { 6, "lock/a" }
        };
        request->name.text[5] = (char)('a' + lock);
        request->client = (struct client_id){ .size = 2, .text = { 'c', (char)('0' + worker->number) } };
        (void)snprintf(user, sizeof(user), "uid:1000@c%u.0000000%u", worker->number, worker->number);
        (void)principal_set(&request->principal, user, strlen(user));
        if (token != 0 && (sim->script || sim_chance(sim, 950)))
                worker->tokens[lock] = token;
        if (kind == LOCK_RENEW) {
                request->name = (struct lock_name){ .size = 0 };
                request->session = MAX(worker->tokens[lock], UINT64_C(1));
        } else if (kind != LOCK_CHANGE_PREEMPT) {
                request->token = MAX(worker->tokens[lock], UINT64_C(1));
        }
        request->fixed = kind == LOCK_CHANGE_PREEMPT || kind == LOCK_CHANGE_EXTEND;
        worker->is_busy = true;
        worker->reads = false;
        worker->asked_at = sim->now;
        worker->outcome = 0;
        return request;
}

void fixed_add_lock(struct fixed_worker *worker, unsigned lock)
{
        memcpy(worker->further, "\6lock/a", 7);
        worker->further[6] = (uint8_t)('a' + lock);
        worker->request.further = (struct names_view){ .data = worker->further, .size = 7, .count = 1 };
}

struct fixed_asked *fixed_find_asked(const struct sim *sim, const struct lock_fields *request)
{
        struct fixed_asked *asked = &sim->fixed->asked[sim->fixed->asked_count - 1];

        while (asked->seq != request->seq || id128_compare(asked->handle, request->handle) != 0) {
                assert(asked > sim->fixed->asked);
                asked--;
        }
        return asked;
}

void fixed_send(struct sim *sim, struct fixed_worker *worker, struct sim_node *node)
{
        struct replica_origin origin = { .connection = FIXED_CONNECTION + worker->number };
        struct fixed_asked *asked = fixed_find_asked(sim, &worker->request.fields);
        char *host = asked->hosts[asked->copies++];
        const struct raft_member *member;

        wake_in(sim, worker, PATIENCE_MS);
        origin.tag = worker->attempt * SIM_CLIENTS + worker->number;
        if (!node->replica || node->paused_until > sim->now)
                return;
        member = raft_configuration_find(raft_configuration(replica_raft(node->replica)), node->disk.node);
        if (!member)
                return;
        memcpy(host, member->name, sizeof(member->name));
        if (worker->reads)
                replica_read(node->replica, &origin, 0, true, node_clock(sim, node) + 5000);
        else
                replica_request(node->replica, &origin, &worker->request, node_clock(sim, node) + 5000);
        node_want_turn(sim, node);
}

void fixed_read(struct sim *sim, struct fixed_worker *worker, struct sim_node *node, unsigned lock)
{
        const struct sim_node *leader = node_leader(sim);

        (void)fixed_prepare(sim, worker, LOCK_CHANGE_CLIENT, lock);
        worker->reads = true;
        worker->leader_term = leader ? raft_term(replica_raft(leader->replica)) : 0;
        worker->leader_cluster_ms = leader ? replica_cluster_ms(leader->replica) : 0;
        fixed_send(sim, worker, node);
}

/* --- random runs --- */

/* Most leases are so short that their end meets an extension. */
static uint32_t draw_time(struct sim *sim)
{
        uint64_t dice = sim_random(sim, 100);

        if (dice < 6)
                return dice < 3 ? FIXED_NEVER : LIMIT_FIXED_MS;
        return (uint32_t)sim_between(sim, 1, dice < 25 ? 30 : dice < 80 ? 400 : 4000);
}

static void prepare_preempt(struct sim *sim, struct fixed_worker *worker, unsigned lock)
{
        struct lock_request *request = fixed_prepare(sim, worker, LOCK_CHANGE_PREEMPT, lock);

        request->fixed = sim_chance(sim, 900);
        request->ttl_ms = request->fixed ? draw_time(sim) : LIMIT_TTL_MIN_MS;
        if (lock + 1 < SIM_LOCKS && sim_chance(sim, 300))
                fixed_add_lock(worker, lock + 1);
}

static void begin_request(struct sim *sim, struct fixed_worker *worker)
{
        unsigned lock = (unsigned)sim_random(sim, SIM_LOCKS);
        uint64_t dice = sim_random(sim, 100);

        if (dice < 20) {
                fixed_read(sim, worker, client_any_node(sim), lock);
                return;
        }
        if (dice < 25 || (history_token(sim, lock) == 0 && dice < 95))
                prepare_preempt(sim, worker, lock);
        else if (dice < 29)
                (void)fixed_prepare(sim, worker, LOCK_RENEW, lock);
        else if (dice < 33)
                fixed_prepare(sim, worker, LOCK_CHANGE_BREAK, lock)->now = sim_chance(sim, 300);
        else if (dice < 50)
                (void)fixed_prepare(sim, worker, LOCK_CHANGE_RELEASE, lock);
        else
                fixed_prepare(sim, worker, LOCK_CHANGE_EXTEND, lock)->ttl_ms = draw_time(sim);
        worker->request.only_longer = dice >= 80 && worker->request.kind == LOCK_CHANGE_EXTEND;
        fixed_send(sim, worker, client_any_node(sim));
}

/* After the faults, the workers ask nothing more. So all short leases must end. */
void fixed_event(struct sim *sim, const struct sim_event *event)
{
        struct fixed_worker *worker = &sim->fixed->workers[event->node];

        if (event->life != worker->attempt || !sim->faults)
                return;
        if (worker->is_busy && fixed_find_asked(sim, &worker->request.fields)->copies < FIXED_COPIES)
                fixed_send(sim, worker, client_any_node(sim));
        else
                begin_request(sim, worker);
}

void fixed_answer(struct sim *sim, struct sim_node *node, const struct replica_answer *answer)
{
        struct fixed_worker *worker = &sim->fixed->workers[answer->origin.tag % SIM_CLIENTS];
        enum lock_outcome outcome = answer->outcome;

        if (answer->origin.tag / SIM_CLIENTS != worker->attempt)
                return;
        if (outcome == LOCK_UNKNOWN || outcome == LOCK_NO_LEADER || outcome == LOCK_LATER)
                return;
        sim_trace(sim, "worker %u is told %s", worker->number, client_outcomes[outcome]);
        sim->counts[outcome == LOCK_YES ? COUNT_YES : COUNT_NO]++;
        worker->outcome = outcome;
        if (outcome == LOCK_YES && !worker->reads && worker->request.kind != LOCK_RENEW)
                worker->handle_until = worker->asked_at + 3000 * MS;
        if (worker->reads)
                fixed_check_read(sim, worker, node);
        else
                fixed_check_answer(sim, worker, answer);
        rest(sim, worker);
}

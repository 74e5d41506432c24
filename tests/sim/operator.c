/* operator.c - somebody who means well: transfers, removals, and new disks for nodes that lost theirs. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "sim.h"

/* Not a connection of a client. */
#define OPERATOR_CONNECTION UINT64_C(1000000000)

/* By id: a request to join that comes late, after a removal, is another member. */
static bool is_a_member(const struct sim *sim, uint64_t id)
{
        return raft_configuration_find(sim->configuration, id) != NULL;
}

/* Emptied and started again, it is a new node. */
static void renew(struct sim *sim, struct sim_node *node)
{
        if (node->replica)
                node_crash(sim, node, CRASH_POWER);
        disk_empty(sim, node);
        sim_at(sim, sim->now + sim_between(sim, 10, 3000) * MS, EVENT_START, node->number, 0, node->life, NULL);
}

/* Who was taken out is of no use any more as what it is. */
static void renew_removed(struct sim *sim)
{
        for (unsigned i = 0; i < sim->node_count; i++)
                if (sim->nodes[i].wants_disk || (sim->nodes[i].disk.node != 0 && !is_a_member(sim, sim->nodes[i].disk.node)))
                        renew(sim, &sim->nodes[i]);
}

/* The disks of all voters are there but for this one, and it is a minority: what was acknowledged survives. */
static bool may_lose_disk(const struct sim *sim, const struct sim_node *lost)
{
        const struct raft_configuration *configurations[SIM_NODES + 1] = { sim->configuration };
        size_t count = 1;

        for (unsigned i = 0; i < sim->node_count; i++)
                if (sim->nodes[i].replica)
                        configurations[count++] = raft_configuration(replica_raft(sim->nodes[i].replica));
        for (size_t i = 0; i < count; i++) {
                size_t there = 0, voters = raft_configuration_voters(configurations[i]);

                if (configurations[i]->index <= sim->configuration->index && i > 0)
                        continue;            /* an older one, which nobody is bound to any more */
                for (unsigned j = 0; j < sim->node_count; j++) {
                        const struct raft_member *member = raft_configuration_find_incarnation(configurations[i], sim->nodes[j].disk.incarnation);

                        there += member && member->standing == RAFT_VOTER;
                }
                if (voters < 3 || there < voters)
                        return false;
        }
        return lost->disk.node != 0;
}

static void lose_disk(struct sim *sim)
{
        struct sim_node *node = &sim->nodes[sim_random(sim, sim->node_count)];

        if (may_lose_disk(sim, node))
                renew(sim, node);
}

static void wish(struct sim *sim, enum admin_kind kind)
{
        struct sim_node *node = &sim->nodes[sim_random(sim, sim->node_count)], *asked = &sim->nodes[sim_random(sim, sim->node_count)];
        struct admin_request request = { .kind = kind, .node = sim_chance(sim, 500) ? 0 : node->disk.node };
        uint64_t patience = sim_between(sim, 100, 10000);

        if (!asked->replica || asked->paused_until > sim->now || node->disk.node == 0)
                return;
        sim->wish.asked = true;
        sim->wish.number++;
        sim->wish.until = sim->now + (patience + 1000) * MS;
        sim->wish.kind = kind;
        sim->wish.node = node->number;
        sim->wish.id = request.node;
        (void)principal_set(&request.by, "uid:0", 5);
        (void)snprintf(request.name, sizeof(request.name), "n%u", node->number + 1);
        sim_trace(sim, "an operator asks node %u to %s node %u", asked->number + 1, kind == ADMIN_REMOVE ? "remove" : "hand over to", node->number + 1);
        replica_admin(asked->replica, &(struct replica_origin){ .connection = OPERATOR_CONNECTION, .tag = sim->wish.number }, &request,
                      node_clock(sim, asked) + patience);
        node_want_turn(sim, asked);
}

void operator_evict(struct sim *sim, struct sim_node *asked, unsigned client)
{
        struct admin_request request = { .kind = ADMIN_EVICT };
        struct bytes holder = { 0 };
        char text[32];

        if (!asked->replica || asked->paused_until > sim->now)
                return;
        (void)snprintf(text, sizeof(text), "uid:%d@c%u", sim_client_is_web(sim, &sim->clients[client]) ? SIM_WEB_UID : 1000, client);
        (void)principal_set(&request.evicted, text, strlen(text));
        (void)principal_set(&request.by, "uid:0", 5);
        holder_put(&holder, &(struct holder){ .note = "it fills the tables" });
        request.holder_size = (uint16_t)holder.size;
        memcpy(request.holder, holder.data, holder.size);
        bytes_done(&holder);
        sim_trace(sim, "an operator asks node %u to evict client %u", asked->number + 1, client);
        sim->told = 0;
        replica_admin(asked->replica, &(struct replica_origin){ .connection = OPERATOR_CONNECTION }, &request, node_clock(sim, asked) + 10000);
        node_want_turn(sim, asked);
}

void operator_reset_period(struct sim *sim, struct sim_node *asked, unsigned lock, unsigned client)
{
        struct admin_request request = { .kind = ADMIN_RESET_PERIOD, .is_operator = client == SIM_CLIENTS };
        struct lock_period_view period;
        char text[32];

        (void)snprintf(text, sizeof(text), "lock/%c", 'a' + (char)lock);
        (void)lock_name_set(&request.lock, text, strlen(text));
        if (!asked->replica || asked->paused_until > sim->now || !lock_table_find_period(sim->truth, &request.lock, &period))
                return;
        request.token = period.token;
        (void)snprintf(text, sizeof(text), "uid:1000@c%u.0000000%u", client, client);
        (void)principal_set(&request.by, text, strlen(text));
        sim_trace(sim, "somebody asks node %u to reset the period of %s", asked->number + 1, request.lock.text);
        sim->told = 0;
        replica_admin(asked->replica, &(struct replica_origin){ .connection = OPERATOR_CONNECTION }, &request, node_clock(sim, asked) + 10000);
        node_want_turn(sim, asked);
}

void operator_answer(struct sim *sim, const struct replica_answer *answer)
{
        static const char *const words[] = { "?", "done", "no such node", "not a voter", "not caught up", "the last voter", "no majority left", "later",
                                             [ADMIN_WITNESS] = "a witness", "it has nothing", "it goes on", "a member is too old",
                                             "this is another user's grant", "guests may not do that", "there are too many invites", "it is connected", "no such invite",
                                             "no such rule", "there are too many rules" };

        if (answer->admin >= ARRAY_SIZE(words) || !words[answer->admin])
                sim_fail(sim, "an operator was told what nodes tell each other");
        sim_trace(sim, "an operator is told: %s", words[answer->admin]);
        sim->told = answer->admin;
        if (!sim->wish.asked || answer->origin.tag != sim->wish.number)
                return;
        sim->wish.asked = false;
        if (answer->admin == ADMIN_DONE && sim->wish.kind == ADMIN_REMOVE && sim->wish.id != 0 && is_a_member(sim, sim->wish.id))
                sim_fail(sim, "an operator was told that node %u is no member, but it is", sim->wish.node + 1);
}

/* Or makes room for invites. */
static void let_in(struct sim *sim)
{
        struct sim_node *asked = &sim->nodes[sim_random(sim, sim->node_count)];

        if (sim->told != ADMIN_TOO_MANY_INVITES)
                admission_next(sim);
        else if (asked->replica && asked->paused_until <= sim->now)
                admission_cancel(sim, asked, true);
}

void operator_next(struct sim *sim)
{
        renew_removed(sim);
        let_in(sim);
        rules_next(sim);
        needs_next(sim);
        sim_at(sim, sim->now + sim_between(sim, 50, sim->faults ? 1500 : 300) * MS, EVENT_OPERATOR, 0, 0, 0, NULL);
        if (sim->wish.asked && sim->now > sim->wish.until)
                sim->wish.asked = false;
        if (!sim->faults || sim->wish.asked)
                return;
        switch (sim_random(sim, 8)) {
        case 0: case 1: case 2: wish(sim, ADMIN_TRANSFER); break;
        /* Who takes out a node while another has lost its disk has lost two. */
        case 3:
                if (sim->rare.keeps_members)
                        break;
                if (sim->disks_get_lost)
                        lose_disk(sim);
                else
                        wish(sim, ADMIN_REMOVE);
                break;
        case 4: operator_evict(sim, &sim->nodes[sim_random(sim, sim->node_count)], (unsigned)sim_random(sim, SIM_CLIENTS)); break;
        default: break;
        }
}

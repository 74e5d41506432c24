#include "replica/reach.h"

#include <string.h>

#include "base/cleanup.h"
#include "replica/internal.h"

/* Nodes dial each other every second. */
#define GRACE_MS 3000

static bool has_link(const struct reach_report *report, uint64_t node)
{
        for (size_t i = 0; i < LIMIT_VOTERS; i++)
                if (report->linked[i] == node)
                        return true;
        return false;
}

/* NULL: the node has said nothing on its present link. */
static struct reach_report *report_of(struct reach *reach, uint64_t node)
{
        for (size_t i = 0; i < ARRAY_SIZE(reach->others); i++)
                if (reach->others[i].node == node)
                        return &reach->others[i];
        return reach->own.node == node ? &reach->own : NULL;
}

static bool runs(const struct reach *reach, uint64_t node)
{
        for (size_t i = 0; i < ARRAY_SIZE(reach->others); i++)
                if (has_link(&reach->others[i], node))
                        return true;
        return reach->own.node == node || has_link(&reach->own, node);
}

static bool misses(struct reach *reach, uint64_t node, uint64_t other)
{
        const struct reach_report *report = report_of(reach, node);

        return report && !has_link(report, other) && runs(reach, other);
}

static struct reach_gap gap_of(const struct replica *replica, uint64_t one, uint64_t other)
{
        for (size_t i = 0; i < replica->reach.gap_count; i++)
                if (replica->reach.gaps[i].one == one && replica->reach.gaps[i].other == other)
                        return replica->reach.gaps[i];
        return (struct reach_gap){ .one = one, .other = other, .from_ms = replica->now + GRACE_MS };
}

static void find_gaps(struct replica *replica, const uint64_t *voters, size_t count)
{
        struct reach *reach = &replica->reach;
        struct reach_gap gaps[REACH_GAPS];
        size_t found = 0;

        for (size_t i = 0; i < count; i++)
                for (size_t k = i + 1; k < count; k++)
                        if (misses(reach, voters[i], voters[k]) || misses(reach, voters[k], voters[i]))
                                gaps[found++] = gap_of(replica, voters[i], voters[k]);
        memcpy(reach->gaps, gaps, found * sizeof(gaps[0]));
        reach->gap_count = found;
}

static void send_report(struct replica *replica, uint64_t node)
{
        struct node_message message = { .kind = NODE_REACH };

        memcpy(message.linked, replica->reach.own.linked, sizeof(message.linked));
        if (replica->reach.own.node != 0 && raft_is_linked(replica->raft, node))
                replica_send(replica, node, &message);
}

/* True: all members were told something new. */
static bool update_report(struct replica *replica)
{
        const struct raft_configuration *configuration = raft_configuration(replica->raft);
        uint64_t voters[LIMIT_VOTERS], self = raft_id(replica->raft);
        struct reach_report own = { 0 };
        size_t count = 0;
        bool is_new;

        for (size_t i = 0; i < configuration->count && count < LIMIT_VOTERS; i++)
                if (configuration->members[i].standing == RAFT_VOTER)
                        voters[count++] = configuration->members[i].id;
        for (size_t i = 0; i < count; i++)
                own.linked[i] = raft_is_linked(replica->raft, voters[i]) ? voters[i] : 0;
        if (configuration->level >= LEVEL_NEWS && raft_configuration_votes(configuration, self))
                own.node = self;
        is_new = memcmp(&own, &replica->reach.own, sizeof(own)) != 0;
        replica->reach.own = own;
        replica->reach.configuration_index = configuration->index;
        for (size_t i = 0; is_new && i < configuration->count; i++)
                send_report(replica, configuration->members[i].id);
        find_gaps(replica, voters, count);
        return is_new;
}

void reach_tick(struct replica *replica)
{
        if (replica->reach.configuration_index != raft_configuration(replica->raft)->index)
                (void)update_report(replica);
}

void reach_link(struct replica *replica, uint64_t node)
{
        struct reach_report *report = report_of(&replica->reach, node);

        if (report && !raft_is_linked(replica->raft, node))
                *report = (struct reach_report){ 0 };
        if (!update_report(replica) || !raft_configuration_find(raft_configuration(replica->raft), node))
                send_report(replica, node);
}

/* This node may not know yet that the sender votes. So a former voter gives up its place only if there is no other. */
static struct reach_report *place_for(struct replica *replica, uint64_t node)
{
        struct reach_report *all = replica->reach.others, *place = NULL;

        for (size_t i = 0; i < ARRAY_SIZE(replica->reach.others); i++) {
                if (all[i].node == node)
                        return &all[i];
                if (all[i].node == 0 ||
                    (!place && !raft_configuration_votes(raft_configuration(replica->raft), all[i].node)))
                        place = &all[i];
        }
        return place;
}

void reach_message(struct replica *replica, uint64_t node, const struct node_message *message)
{
        struct reach_report *report = raft_is_linked(replica->raft, node) ? place_for(replica, node) : NULL;

        if (!report)
                return;
        report->node = node;
        memcpy(report->linked, message->linked, sizeof(report->linked));
        (void)update_report(replica);
}

size_t reach_gaps(const struct replica *replica, struct reach_gap ret_gaps[REACH_GAPS])
{
        size_t count = 0;

        for (size_t i = 0; i < replica->reach.gap_count; i++)
                if (replica->reach.gaps[i].from_ms <= replica->now)
                        ret_gaps[count++] = replica->reach.gaps[i];
        return count;
}

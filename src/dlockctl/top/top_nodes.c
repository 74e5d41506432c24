#include "top_nodes.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"

struct top_node *top_nodes_find(const struct top_nodes *nodes, const char *name)
{
        for (size_t i = 0; i < nodes->count; i++)
                if (strcmp(nodes->all[i].name, name) == 0)
                        return &nodes->all[i];
        return NULL;
}

static void set_behind(struct top_node *node, uint64_t behind, unsigned round)
{
        node->behind = behind;
        node->behind_round = round;
}

void top_nodes_take_members(struct top_nodes *nodes, const struct members *members, unsigned round)
{
        struct top_node *all = alloc_zeroed(members->count + 1, sizeof(all[0]));

        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];
                const struct top_node *before = top_nodes_find(nodes, member->name);
                struct top_node *node = &all[i];

                if (before)
                        *node = *before;
                (void)snprintf(node->name, sizeof(node->name), "%s", member->name);
                (void)snprintf(node->host, sizeof(node->host), "%s", member->host);
                node->id = member->id;
                node->linked = member->linked;
                node->away = member->away;
                node->state = member->linked ? member->duty : member->state;
                if (member->behind >= 0)
                        set_behind(node, (uint64_t)member->behind, round);
        }
        free(nodes->all);
        *nodes = (struct top_nodes){ .all = all, .count = members->count };
}

void top_nodes_take_links(struct top_nodes *nodes, const char *links)
{
        struct member_link link;

        while (links_next(&links, &link)) {
                for (size_t i = 0; i < nodes->count; i++) {
                        struct top_node *node = &nodes->all[i];

                        if (node->id != link.id)
                                continue;
                        (void)snprintf(node->host_name, sizeof(node->host_name), "%s", link.host_name);
                        node->is_absent = link.absent_ms != 0;
                        (void)links_host_text(&link, node->name, node->host_text);
                }
        }
}

void top_nodes_take_lags(struct top_nodes *nodes, const char *metrics, const char *sender, unsigned round)
{
        struct top_node *leader = top_nodes_find(nodes, sender);
        struct sample sample;

        while (samples_next(&metrics, &sample)) {
                if (strcmp(sample.name, "dlock_peer_lag_entries") != 0)
                        continue;

                /* The label of such a sample names the other node. */
                struct top_node *node = top_nodes_find(nodes, sample.kind);

                if (!node)
                        continue;
                set_behind(node, (uint64_t)sample.value, round);
                if (leader)
                        set_behind(leader, 0, round);
        }
}

static const struct top_load *find_load(const struct top_server *servers, size_t server_count, const char *node)
{
        for (size_t i = 0; i < server_count; i++)
                if (strcmp(servers[i].node, node) == 0 && servers[i].load.answer_ms >= 0)
                        return &servers[i].load;
        return &top_load_unknown;
}

void top_nodes_refresh(struct top_nodes *nodes, const struct top_server *servers, size_t server_count, unsigned round)
{
        for (size_t i = 0; i < nodes->count; i++) {
                struct top_node *node = &nodes->all[i];

                node->load = node->linked ? find_load(servers, server_count, node->name) : &top_load_unknown;
                node->behind_known = node->behind_round != 0 && round - node->behind_round <= 1;
        }
}

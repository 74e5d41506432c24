/* top_nodes.h - the table of nodes that "dlockctl top" shows. Each second, a "round", brings new answers for it. */
#pragma once

#include "report/problems.h"
#include "top_server.h"

struct top_node {
        char name[TOP_TEXT_BYTES], host[LIMIT_ADDRESS_BYTES];
        char host_name[LIMIT_HOST_BYTES + 1];  /* "": not known */
        char host_text[LINKS_HOST_TEXT_BYTES]; /* the same for people */
        uint64_t id;
        const char *state;     /* "leads", "votes", "learns", "stopped" or "not connected" */
        bool linked;           /* it is connected to the cluster */
        bool away;             /* it was stopped on purpose */
        bool is_absent;        /* it does not answer the cluster. With a link, it is "silent" */
        uint64_t behind;       /* how many entries of the leader's log it lacks */
        unsigned behind_round; /* in which the leader told that; 0: it never did */

        /* top_nodes_refresh() derives these two. */
        bool behind_known;           /* the leader told it in this round or the last one */
        const struct top_load *load; /* that of a server, or top_load_unknown */
};

/* It begins as all zero. The owner frees "all". */
struct top_nodes {
        struct top_node *all;
        size_t count;
};

/* Returns NULL if there is no such node. The result is valid until top_nodes_take_members(). */
struct top_node *top_nodes_find(const struct top_nodes *nodes, const char *name);
/* Rebuilds the table. A node that stays a member keeps what the other answers have told of it. */
void top_nodes_take_members(struct top_nodes *nodes, const struct members *members, unsigned round);
/* Takes the names of the hosts, and who is absent, from the text of DLOCK_OP_LINKS. */
void top_nodes_take_links(struct top_nodes *nodes, const char *links);
/* Takes from the metrics of the node "sender" how far the others are behind. Only the leader counts that. */
void top_nodes_take_lags(struct top_nodes *nodes, const char *metrics, const char *sender, unsigned round);
/* Call it after the answers, before the table is shown. */
void top_nodes_refresh(struct top_nodes *nodes, const struct top_server *servers, size_t server_count, unsigned round);

/* node_metrics.h - asks every node of this host for its metrics, each through a connection of its own.
 *
 * A host can run several nodes, and each knows only its own metrics. A struct node_metrics is one "query", which asks
 * them all at the same time, and owns their answers. */
#pragma once

#include <stddef.h>

#include "dlock.h"

/* Nodes of one host: a leader, and more followers than a host needs. */
#define NODE_METRICS_MAX 16

struct loop;
struct node_metrics;

/* The metrics of one node. */
struct node_metrics_answer {
        char *server; /* the path of its socket */
        enum dlock_outcome outcome;
        char *text;   /* its metrics, with DLOCK_YES */
        char *reason; /* otherwise a line for people */
};

/* Called from the event loop when all nodes have answered, or their time is over. It may free the query. */
typedef void (*node_metrics_handler)(void);

/* Asks the nodes whose sockets $DLOCK_SERVER names, or else those with a socket in /run/dlock. Without such a node,
 * handler is called all the same. 0 or -errno. */
int node_metrics_query(struct node_metrics **ret_query, struct loop *loop, node_metrics_handler handler);
/* The answer of the node with this number, from 0 on. NULL: there are no more. */
const struct node_metrics_answer *node_metrics_get(const struct node_metrics *query, size_t number);
/* The handler is not called any more. Accepts NULL; returns NULL. */
struct node_metrics *node_metrics_free(struct node_metrics *query);

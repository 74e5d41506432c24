/* rescue_node.h - chooses the node that begins the new cluster of "dlockctl recover" or "dlockctl restore", and the
 * address at which the other hosts will reach it.
 *
 * A host usually has one node, but it can have several, each with a number and a database of its own. The "facts" of a
 * node are what dlockd reads from that database, such as the id of its cluster and the last entry of its log.
 *
 * These functions change nothing. */
#pragma once

#include "node.h"
#include "rescue_facts.h"

struct rescue_choice {
        bool exists[UNITS_NODES]; /* by number: the nodes that have a database, or are enabled or active */
        bool has_node;            /* one of them is chosen */
        struct node_settings node;
        struct rescue_facts facts; /* about its database; empty if none can be read */
};

/* The node with the best database wins. If no database can be read, the first node that serves clients is chosen,
 * because rules may refer to its name. Exits with a message if the settings of a node cannot be read. */
struct rescue_choice rescue_choose_node(const struct rescue_request *request);

/* What it means if the settings of the node have a loopback address. */
enum rescue_loopback {
        LOOPBACK_IS_MEANT,   /* the node has run there, and may stay */
        LOOPBACK_IS_DEFAULT, /* the host is newly installed, and nobody has set an address yet */
};

/* Returns the typed address, or else the one in the node's settings. The other hosts will dial it, so this exits if it
 * is an IP address that this host lacks. */
struct address rescue_choose_address(const struct rescue_request *request, const struct node_settings *node,
                                     enum rescue_loopback loopback);

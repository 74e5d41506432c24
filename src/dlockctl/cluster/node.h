/* node.h - the steps that set up a node of this host, by its number in host/units.h. A failure ends the command. */
#pragma once

#include "base/parse.h"
#include "dlockctl/host/host.h"
#include "dlockctl/host/units.h"

/* Where nodes listen for others if nothing else is set. */
#define NODE_PORT 7402

/* The settings of a node, with all defaults, as phrases. */
struct node_settings {
        const char *peers, *join, *directory;
        const char *socket; /* for clients; "": it has none */
};

/* Reads the host of a node as people type it, with NODE_PORT unless it has a port. */
bool node_parse_address(const char *text, struct address *ret_address);
const char *node_format_address(const struct address *address);

/* Lets dlockd read the files. This does not end the command, but returns as program_run does. */
int node_try_settings(unsigned number, struct node_settings *ret_settings);
struct node_settings node_read_settings(unsigned number);
/* Writes to its settings where the node listens for others. */
void node_write_address(unsigned number, const struct address *address);
/* Waits until dlock-leader, which listens on this socket, knows a leader. All users of this host then accept its
 * cluster. */
void node_wait_for_cluster(const struct tool *tool, const char *socket);

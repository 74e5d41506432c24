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

/* For texts with a value on each line: "name=follower-1", as nodes and dlockd print them, or "peers = 10.0.0.1" in an
 * ini file. This finds the value of the first line with that name. NULL: there is no such line. */
const char *fields_find(const char *text, const char *name);
/* The same value as a phrase, or "". */
const char *fields_get(const char *text, const char *name);

/* Reads the host of a node as people type it, with NODE_PORT unless it has a port. */
bool node_parse_address(const char *text, struct address *ret_address);
const char *node_format_address(const struct address *address);

/* Lets dlockd read the files. This does not end the command, but returns as program_run does. */
int node_try_settings(unsigned number, struct node_settings *ret_settings);
struct node_settings node_read_settings(unsigned number);
/* Writes to its settings where the node listens for others. */
void node_write_address(unsigned number, const struct address *address);
/* Lets all users of this host accept this cluster: see libdlock/known_cluster.c. Its id becomes the generation, so a
 * repeated command changes nothing. This only warns if it cannot write. */
void node_write_generation(const char *cluster);
/* Waits until dlock-leader, which listens on this socket, knows a leader. Then it writes the generation. */
void node_wait_for_cluster(const struct tool *tool, const char *socket);

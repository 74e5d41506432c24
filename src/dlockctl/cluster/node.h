/* node.h - the steps that set up a node of this host, for create, join, leave, recover and restore.
 *
 * A host can have several nodes. Each has a number: 0 is the unit dlock-leader, and N is dlock-follower@N. dlockctl
 * does not parse or write their settings itself, but runs dlockd for that.
 *
 * A step that fails prints a message and exits, unless it returns that failure. All strings are phrases
 * (base/phrase.h), which the caller does not free. */
#pragma once

#include "base/parse.h"
#include "dlockctl/host/host.h"
#include "dlockctl/host/key_lines.h"
#include "dlockctl/host/units.h"

/* Where nodes listen for others if nothing else is set. */
#define NODE_PORT 7402
/* How long a command waits for one answer of a local node, and how long it pauses before it asks again. */
#define NODE_ANSWER_MS 1000
#define NODE_POLL_MS 200

/* The settings of a node, with all defaults, as phrases. */
struct node_settings {
        unsigned number;
        const char *peers;     /* where it listens for other nodes */
        const char *advertise; /* the address that it tells them instead: see node_is_advertised() */
        const char *join;      /* where it looks for its cluster, or "none" */
        const char *directory; /* its state directory */
        const char *database;  /* the directory that has it: that of the settings, or else the usual one; NULL: none */
        const char *socket;    /* for clients; "": it has none */
};

/* The text of a file in the directory of the settings, as a phrase. "": there is none. A file that cannot be read ends
 * the command. */
const char *node_read_file(const char *name);

/* Reads the host of a node as people type it, with NODE_PORT unless it has a port. */
bool node_parse_address(const char *text, struct address *ret_address);
const char *node_format_address(const struct address *address);

/* node_address.c */
/* Gives the address the form of inet_ntop(3), so that texts can be compared. False: it is not numeric. */
bool node_make_canonical(struct address *address);
/* True if an interface of this host has the address "wanted". Loopback and link-local addresses do not count. Unless
 * choices is NULL, *choices is "" at first, and gets some addresses that do count. */
bool node_has_interface_at(const char *wanted, char **choices);
/* The node tells the others an address of its settings, which need not be on this host. */
bool node_is_advertised(const struct node_settings *node);
/* Warns if a node of this host has this address in its settings, but the host has not. It never ends the command. */
void node_warn_of_lost_address(const char *text);
/* Reads the operand ADDRESS, which must be an address of this host. */
struct address node_read_address(const char *text);

/* Requires root and systemd. task: "create a cluster". */
void node_require_root(const char *task);
/* Runs dlockd for the node, and returns as program_run does. options has up to five words, and ends with NULL. */
int node_run_dlockd(const char *const options[], unsigned number, const char **ret_output);
/* Exits with a message unless r, the result of that function, is 0. */
void node_require_success(int r);

/* Disables the node, and renames its directory to DIRECTORY.WHY-TIME. spared: the directory of a node that goes on,
 * which its settings may have taken from this one; or NULL. */
void node_end(unsigned number, const char *spared, const char *why);

/* Lets dlockd read the files. This does not end the command, but returns as program_run does. */
int node_try_settings(unsigned number, struct node_settings *ret_settings);
struct node_settings node_read_settings(unsigned number);
/* Writes to its settings where the node listens for others. */
void node_write_address(unsigned number, const struct address *address);
/* Clients remember their cluster, and refuse any other (libdlock/known_cluster.c). This lets all users of this host
 * accept a new one, by writing its id to the file "generation". So a repeated command changes nothing. It only warns if
 * it cannot write. */
void node_write_generation(const char *cluster);
/* Waits until the node, which listens on this socket, knows a leader. Then it writes the generation.
 * It ends the command at once if the node is no member, and will make no cluster. */
void node_wait_for_cluster(const struct tool *tool, unsigned number, const char *socket);

/* These never end the command. */
bool node_is_listening(const char *socket_unit);
/* Returns the status that a node tells systemd, such as "follower, term 3, commit 40, leader web1", or "". */
const char *node_read_status(const char *unit);
/* Returns true if the node has applied all changes that were committed before this call. */
bool node_has_caught_up(struct dlock *dlock);

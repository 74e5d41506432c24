/* units.h - the systemd units and the directories of the nodes of this host.
 *
 * A host can have several nodes, and each has a number. The names say nothing about a node's role in Raft:
 *
 *   number  service           settings                   state directory
 *   0       dlock-leader      /etc/dlock/leader.ini      /var/lib/dlock/leader
 *   N       dlock-follower@N  /etc/dlock/follower-N.ini  /var/lib/dlock/follower-N
 *
 * Each service has two socket units, for clients and for other nodes. A connection to either starts it.
 *
 * No function exits. All returned texts are phrases (base/phrase.h), which the caller does not free. */
#pragma once

#include <stdbool.h>

#include "base/host.h"

#define UNITS_NODES (CONFIG_INSTANCE_MAX + 1)
/* For people: stops all nodes of a host, with their sockets. */
#define UNITS_STOP_ALL "systemctl stop 'dlock-leader*' 'dlock-follower*'"

struct units {
        const char *service;         /* "dlock-follower@1" */
        const char *clients, *peers; /* its sockets */
};

struct units units_of(unsigned number);
/* Its state directory, unless its settings name another one. */
const char *units_directory(unsigned number);
/* Its ini file. */
const char *units_settings_file(unsigned number);
/* Whether the node may run now or after a boot: it is the leader, is enabled, or has a directory or settings. */
bool units_may_run(unsigned number);
/* These ask about the service and its sockets. One of them is enough. */
bool units_is_enabled(unsigned number);
bool units_is_in_use(unsigned number); /* enabled or active */
/* The enabled units of dlock that are no nodes, such as timers and holds, with a space between them. */
char *units_list_others(void);
/* Warns of nodes that run now, but would not run after a boot. */
void units_warn_of_disabled(void);
/* Renames the directory of a disabled node to DIRECTORY.WHY-TIME, and says so. Returns false if that fails. "spared" is
 * NULL, or the directory of a node that goes on, which is never renamed. */
bool units_move_away(unsigned number, const char *directory, const char *spared, const char *why);

/* Writes to disk which units are enabled. systemctl does not, so a power cut would bring the old nodes back. */
void units_sync(void);

/* Adds the node to a command "systemctl disable --now" for people. *command is "" at first. */
const char *units_add_to_command(unsigned number, char **command);

/* These return 0, or what to exit with after a line on standard error. */
/* Enables and starts the node. "done" begins the message of a failure, as in "follower-1 has joined, but ...". */
int units_start(unsigned number, const char *done);
/* Stops the node and its sockets. */
int units_stop(unsigned number);
/* Ends the node at once, so that it hands over neither its leadership nor its vote. It stays enabled. */
int units_kill(unsigned number);
/* Stops and disables the node and its sockets. Then moves its directory away, unless that is NULL or spared. */
int units_end(unsigned number, const char *directory, const char *spared);

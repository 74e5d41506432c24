/* top_poll.h - asks the nodes of the cluster for what "dlockctl top" shows.
 *
 * A "server" is a connection to one node. Once a second, top_ask() begins a "round" by asking each server for its
 * status. top_hear() takes the answers, and each answer causes the next requests:
 *
 *     each server       status -> metrics
 *     the main server   status -> members -> links, which have the names of the hosts
 *                              -> locks
 *
 * top_poll.c chooses the servers, and passes each answer to the part of struct top that keeps it. It blocks only while
 * it reads the list of problems. */
#pragma once

#include "top_locks.h"
#include "top_nodes.h"

#define TOP_SERVERS_MAX 16
/* With --once, the last round reads all locks. The others are there for the nodes and the rates. */
#define TOP_ROUNDS_ONCE 4

/* The caller sets the first two fields, and zeroes the others. After top_open(), it only reads them. */
struct top {
        struct tool *tool; /* the global options, and the main connection */
        bool once;         /* --once prints one result in place of a live screen */

        struct top_server servers[TOP_SERVERS_MAX]; /* the first is the main server */
        size_t server_count;
        unsigned round;            /* counts from 1 */
        char trouble[ERROR_BYTES]; /* why the last request to the main server has failed; "": it has not */

        /* From the status of the main server. */
        char leader[TOP_TEXT_BYTES]; /* "": there is no majority */
        uint64_t term, lock_count;
        uint64_t commit, commit_ns; /* the length of the cluster's log, and when it was read */
        double changes;             /* log entries per second; -1: not known yet */

        struct top_nodes nodes;
        struct top_locks locks;
        struct problems *problems; /* those of "dlockctl status --problems"; NULL: not known */
};

/* Opens the servers. If that fails, it ends the process with a message. */
void top_open(struct top *top);
/* Begins a round. */
void top_ask(struct top *top);
/* Takes the answers that have arrived. */
void top_hear(struct top *top);
void top_close(struct top *top);

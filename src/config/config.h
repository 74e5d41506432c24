/* config.h - a node's settings from its ini files.
 *
 * Every key has one row in one table (section, key, parser, range, default,
 * meaning). Unknown sections and keys, bad values and duplicates within a file
 * are refused. The message names file and line, and what is expected. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "base/host.h"
#include "base/limits.h"
#include "base/parse.h"

enum config_role { CONFIG_LEADER, CONFIG_FOLLOWER };

#define CONFIG_LISTEN_MAX 8
#define CONFIG_JOIN_MAX 16
/* Each follower on a host has a loopback address of its own, 127.77.0.N. */

struct config_addresses {
        size_t count;
        struct address items[CONFIG_JOIN_MAX];
};

struct config {
        enum config_role role;
        unsigned instance;                           /* of a follower, 1 to CONFIG_INSTANCE_MAX; 0 for the leader */
        bool is_dev;                                 /* dlockd --dev; no file sets it */
        uint64_t dev_tokens_above;                   /* its --tokens-above, or 0 */
        /* [node] */
        char name[LIMIT_NODE_NAME_BYTES + 1];        /* name: default leader, follower-N */
        char directory[4096];                        /* directory: default auto: $STATE_DIRECTORY, else /var/lib/dlock/leader or /var/lib/dlock/follower-N */
        bool witness;                                /* witness: default no; followers only */
        /* [listen] - numeric addresses; in clients socket paths too, and "none" for an empty list */
        struct config_addresses clients;             /* clients: default /run/dlock/leader.sock, 127.0.0.1:7401 (follower N: 127.77.0.N:7401); of a witness none */
        struct address peers;                        /* peers: default 127.0.0.1:7402 (follower N: 127.77.0.N:7402) */
        bool allow_insecure;                         /* allow_insecure = yes: a node of another host needs no invite; default no */
        bool allow_insecure_clients;                 /* allow_insecure = clients or yes: clients may have other addresses than loopback */
        /* [peer] */
        bool has_advertise;
        struct address advertise;                    /* advertise: default none (peers, or for 0.0.0.0 and [::] the local address of its connections) */
        /* [cluster] */
        struct config_addresses join;                /* join: default for a follower 127.0.0.1:7402; for the leader none */
        bool bootstrap_now;                          /* bootstrap = auto|now, default auto (after 3 s without contact to a cluster, if join is none); leader only */
        unsigned max_voters;                         /* 1 to LIMIT_VOTERS, default 5 */
        unsigned min_voters;                         /* 1 or 2, default 1 */
        /* [election] - all with units */
        uint64_t timeout_ms;                         /* timeout: 100ms to 60s, default 1s */
        uint64_t heartbeat_ms;                       /* heartbeat: 10ms to 20s, default 100ms; at most a third of timeout */
        /* [log] */
        uint64_t keep_entries;                       /* keep_entries: 0 to 100000000, default 100000 */
        /* [diagnostics] */
        unsigned log_level;                          /* level = error|warning|notice|info|debug, default info */
};

/* Reads DIRECTORY/leader.ini, or DIRECTORY/follower.ini and then DIRECTORY/follower-N.ini, whose keys replace those of the former. The files
 * may be missing, and missing keys have their defaults. In a follower's name, directory, clients, peers and advertise, %i is its instance and
 * %% a percent sign. 0, or -errno (-EINVAL for an error in a file) with "FILE:LINE: what is wrong: expected ..." in error; then *ret_config is
 * untouched. */
int config_load(const char *directory, enum config_role role, unsigned instance, struct config *ret_config, char error[512]);

/* Prints every key with its value as an ini file. config_load reads the same settings from it, for any instance. */
void config_print(const struct config *config, FILE *file);

/* Compares the keys that need a restart: name, directory, witness, clients, peers and advertise. Writes those that differ into names, separated
 * by ", ". Returns their count. */
size_t config_needs_restart(const struct config *running, const struct config *loaded, char names[256]);

/* saved_peers.h - what dlock-leader remembers of its cluster outside of its state directory, which may be lost.
 *
 * The file is beside the settings, so it lasts as long as they and the enabled unit do. It is there while the cluster
 * has other members. */
#pragma once

#include <pthread.h>

#include "config/config.h"
#include "replica/replica.h"

#define SAVED_PEERS_DIRECTORY "cluster"
#define SAVED_PEERS_FILE "members"
#define SAVED_PEERS_TEXT_BYTES (CONFIG_JOIN_MAX * (LIMIT_ADDRESS_BYTES + 16) + 512)

struct saved_peers {
        /* As the file was when the node started. */
        struct config_addresses members;
        bool is_elsewhere;      /* a member was on another host */
        bool had_bootstrap_now; /* the setting was for that cluster, and is used up */

        char directory[4096];
        char text[SAVED_PEERS_TEXT_BYTES]; /* of the file; "": there is none */
        uint64_t next;
        pthread_t writer;
        bool is_writing, has_warned;
        bool is_needed; /* the settings alone would allow a second cluster */
        int error;      /* of the last write */
};

void saved_peers_load(struct saved_peers *saved, const char *config_directory);
/* For a member. Keeps the file up to date, in a thread. */
void saved_peers_tick(struct saved_peers *saved, const struct config *config, struct replica *replica, uint64_t now);
/* Waits for the thread. */
void saved_peers_done(struct saved_peers *saved);

/* saved_peers.h - keeps a dlock-leader that has lost its state directory from creating a second cluster.
 *
 * While the cluster has other members, dlock-leader saves their addresses in a file. The file is beside the settings,
 * and not in the state directory. So it lasts as long as the settings and the enabled unit do. If the node starts with
 * an empty state directory, the file tells it that there was a cluster, and whom to ask (discovery.c). */
#pragma once

#include <pthread.h>

#include "config/config.h"
#include "replica/replica.h"

#define SAVED_PEERS_DIRECTORY "cluster"
#define SAVED_PEERS_FILE "members"
#define SAVED_PEERS_TEXT_BYTES (CONFIG_JOIN_MAX * (LIMIT_ADDRESS_BYTES + 16) + 512)

struct saved_peers {
        /* These three fields have what the file said when the node started. */
        struct config_addresses members;
        bool is_elsewhere;      /* a member was on another host */
        bool had_bootstrap_now; /* "bootstrap = now" was set for the old cluster, so it creates no new one */

        char directory[4096];
        char text[SAVED_PEERS_TEXT_BYTES]; /* the content of the file; "": there is no file */
        uint64_t next;
        pthread_t writer;
        bool is_writing, has_warned;
        bool is_needed; /* without the file, the settings would allow a second cluster */
        int error;      /* the result of the last write */
};

void saved_peers_load(struct saved_peers *saved, const char *config_directory);
/* Keeps the file up to date while this node is a member. A thread writes it, so that the event loop does not wait for
 * the disk. */
void saved_peers_tick(struct saved_peers *saved, const struct config *config, struct replica *replica, uint64_t now);
/* Waits for the thread. */
void saved_peers_done(struct saved_peers *saved);

/* former.h - what dlock-leader remembers of its cluster outside of its state directory, which may be lost.
 *
 * The file is beside the settings, so it lasts as long as they and the enabled unit do. It is there while the cluster
 * has other members. */
#pragma once

#include <pthread.h>

#include "config/config.h"
#include "replica/replica.h"

#define FORMER_DIRECTORY "cluster"
#define FORMER_FILE "members"
#define FORMER_TEXT_BYTES (CONFIG_JOIN_MAX * (LIMIT_ADDRESS_BYTES + 16) + 512)

struct former {
        /* As the file was when the node started. */
        struct config_addresses members;
        bool is_elsewhere;                   /* a member was on another host */
        bool had_bootstrap_now;              /* the setting was for that cluster, and is used up */

        char directory[4096];
        char text[FORMER_TEXT_BYTES];         /* of the file; "": there is none */
        uint64_t next;
        pthread_t writer;
        bool is_writing, has_warned;
        bool is_needed;                      /* the settings alone would allow a second cluster */
        int error;                           /* of the last write */
};

void former_load(struct former *former, const char *config_directory);
/* For a member. Keeps the file up to date, in a thread. */
void former_tick(struct former *former, const struct config *config, struct replica *replica, uint64_t now);
/* Waits for the thread. */
void former_done(struct former *former);

/* rejoin.h - prepares the "dlockctl join" command that replaces this node if its database gets damaged.
 *
 * A member may invite its "successor", which is the node that replaces it. The member proves that right by signing with
 * its private key (K6). The join command for this needs another voter's address and the hash of its public key, which a
 * damaged database can no longer supply. So a healthy node keeps both in the file "rejoin". The code in the command is
 * no secret, because it works only together with this node's private key. */
#pragma once

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/digest.h"
#include "config/settings.h"

struct daemon;

/* The content of the file. All zero: no voter is known. */
struct rejoin_voter {
        struct digest key; /* the hash of the voter's public key */
        char address[LIMIT_ADDRESS_BYTES + 1];
};

struct rejoin {
        struct rejoin_voter voter;
        char directory[CONFIG_PATH_BYTES]; /* a copy for the thread, because a reload rewrites the settings */
        /* The last time at which the file needed no change. A rewrite waits for SETTLE_MS from then. */
        uint64_t unchanged_at;
        pthread_t writer;
        bool is_writing;
};

/* Reads the file from the node's state directory, if it exists. */
void rejoin_load(struct rejoin *rejoin, const char *directory);
/* Deletes the file. */
void rejoin_forget(const char *directory);
/* Keeps the file up to date. A thread writes it, so that the event loop does not wait for the disk. */
void rejoin_tick(struct daemon *daemon);
/* Waits for the thread. */
void rejoin_done(struct rejoin *rejoin);
/* "error" has a message about a database that cannot be used. Appends advice to it, on how to replace or recover this
 * node. */
void rejoin_add_advice(const struct daemon *daemon, char error[512]);

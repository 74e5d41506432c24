/* rejoin.h - prepares the "dlockctl join" command that replaces this node if its database gets damaged.
 *
 * A member may invite its "successor", which is the node that replaces it. The successor proves its right to join by
 * signing with the old member's private key (SAFETY.md K6). So the invite code in the join command is no secret: it
 * works only together with that key.
 *
 * The command also needs the address of another voter, and the hash of that voter's public key. A damaged database can
 * no longer supply them. So a healthy node keeps both in the file "rejoin". */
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
        /* The last time at which the file needed no change. The file is rewritten only when it has been out of date for
         * SETTLE_MS, so that this write does not delay an election (see rejoin.c). */
        uint64_t unchanged_at;
        pthread_t writer;
        bool is_writing; /* the thread reads "voter" and "directory", so they must not change */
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
void rejoin_add_advice(const struct daemon *daemon, char error[ERROR_BYTES]);

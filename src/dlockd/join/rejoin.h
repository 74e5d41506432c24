/* rejoin.h - the command that replaces this node if its database is damaged (K6).
 *
 * It needs the address and key of another voter, which a damaged database cannot tell. So a sound node keeps them
 * in a file. The code in the command is no secret, because it works only together with this node's key. */
#pragma once

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/digest.h"
#include "config/settings.h"

struct daemon;

/* As in the file. All zero: there is none. */
struct rejoin_voter {
        struct digest key;
        char address[LIMIT_ADDRESS_BYTES + 1];
};

struct rejoin {
        struct rejoin_voter voter;
        char directory[CONFIG_PATH_BYTES]; /* a copy for the thread, because a reload rewrites the settings */
        uint64_t unchanged_at;
        pthread_t writer;
        bool is_writing;
};

void rejoin_load(struct rejoin *rejoin, const char *directory);
/* Deletes the file. */
void rejoin_forget(const char *directory);
/* Keeps the file up to date, in a thread. */
void rejoin_tick(struct daemon *daemon);
/* Waits for the thread. */
void rejoin_done(struct rejoin *rejoin);
/* Appends the ways out to the message about a database that cannot be used. */
void rejoin_add_advice(const struct daemon *daemon, char error[512]);

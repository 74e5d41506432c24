/* rejoin.h - the command that replaces this node if its database is damaged (K6).
 *
 * It needs the address and key of another voter, which a damaged database cannot tell. So a sound node keeps the
 * command in a file. The code in it is no secret, because it works only together with this node's key. */
#pragma once

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "config/settings.h"

#define REJOIN_BYTES (LIMIT_ADDRESS_BYTES + 80)

struct daemon;

struct rejoin {
        char command[REJOIN_BYTES];        /* as in the file; "": there is none */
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

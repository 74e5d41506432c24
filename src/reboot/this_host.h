/* this_host.h - what dlock-reboot knows about its own host, and how it recognizes that host's holds.
 *
 * A hold of the reboot lock outlives the reboot, so a new process must recognize it, which it does by the client id.
 * That id is made from the key of a node on the host. A host without a member makes its id from the machine id instead.
 */
#pragma once

#include <limits.h>

#include "dlock.h"
#include "record.h"
#include "settings.h"

/* The most nodes of this host whose keys are read. */
#define KEYS_MAX 16

/* turns.c owns this struct, and lends it to the other files as const. */
struct this_host {
        const struct settings *settings;
        struct dlock *dlock;
        struct record record;
        char name[HOST_NAME_MAX + 1];

        /* These are the client ids that the host may have used. */
        char key_clients[KEYS_MAX][DLOCK_CLIENT_MAX + 1]; /* one from the key of each node on this host */
        size_t key_count;
        char machine_client[DLOCK_CLIENT_MAX + 1]; /* one from the machine id */
};

/* Sets machine_client. Returns 0, or -errno with a line for people in "error". */
int this_host_read_machine_id(struct this_host *self, char error[SETTINGS_ERROR_BYTES]);
/* Sets name and key_clients. */
void this_host_read_name_and_keys(struct this_host *self);
/* Returns true if this holder or waiter is this host, now or before its last boot. */
bool this_host_owns(const struct this_host *self, const struct dlock_row *row);

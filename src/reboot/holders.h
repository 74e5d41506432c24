/* holders.h - finds out who holds the reboot lock, and who waits for it.
 *
 * Hosts take turns at rebooting. A host's "turn" is its hold of the reboot lock, which it keeps until it is back and
 * healthy. The client id of a turn usually contains the key of the host's node. So other hosts can see which node a
 * turn belongs to, and break the turn if that node is removed from the cluster. A host without a node uses its
 * machine id instead.
 *
 * "self" gives the name and the client ids of this host, its settings, and its connection to the cluster. The caller
 * frees none of the returned texts: they are valid until its PHRASE_SCOPE ends. */
#pragma once

#include "this_host.h"

/* The holders of the reboot lock, as far as they matter to this host. */
struct holders {
        uint64_t own_token;       /* the token of this host's turn; 0: it has none */
        const char *own_client;   /* the client id of that turn */
        unsigned hosts_ahead;     /* the other holders that got the lock before this host. Some may still be up */
        const char *twin_message; /* NULL, unless another host with this machine id or name has a turn */
        const char *late_message; /* NULL, unless a host has been away for too long */
};

/* Returns the client id that this host should use now. */
const char *holders_choose_client(const struct this_host *self, const struct holders *holders);

/* The next three functions ask the cluster. They return NULL if it has answered, and otherwise say what failed. */

/* Reads the holders, and breaks the turns of hosts that were removed from the cluster. */
const char *holders_read_and_prune(const struct this_host *self, struct holders *ret_holders);
/* Finds out whether the lock's queue still has an earlier request of this host. */
const char *holders_find_old_wait(const struct this_host *self, bool *ret_waits);
/* Finds a host that is unhealthy after its reboot. *ret_complaint gets a message, or NULL if there is none. */
const char *holders_find_complaint(const struct this_host *self, const char **ret_complaint);

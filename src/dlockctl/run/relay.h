/* relay.h - passes the messages of sd_notify(3) from the command of a run on to systemd.
 *
 * By default systemd accepts them only from the main process of a service, which is the parent. The command cannot
 * become the main process: systemd would take its end for that of the service, before the lock is released. */
#pragma once

#include <stdbool.h>

struct relay {
        int command, systemd; /* sockets; -1: there is nothing to pass on */
};

/* If $NOTIFY_SOCKET is set, this sets it to a socket of this process. After a failure it stays as it is. */
void relay_open(struct relay *ret_relay);
void relay_close(struct relay *relay);
/* Passes one message on, with its descriptors. Waits for systemd for a moment at most. False: there was none. */
bool relay_pass_on(const struct relay *relay);

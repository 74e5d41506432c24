/* relay.h - passes the messages of sd_notify(3) from the command of "dlockctl run" on to systemd.
 *
 * By default systemd accepts them only from the main process of a service, which is dlockctl. The command cannot
 * become the main process: systemd would take its end for that of the service, before the lock is released.
 *
 *     command -- "READY=1" --> relay->command -- relay_pass_on() --> relay->systemd --> systemd */
#pragma once

#include <stdbool.h>

struct relay {
        int command, systemd; /* sockets; both are -1 if nothing is passed on */
};

/* If $NOTIFY_SOCKET is set, this sets it to a socket of this process. After a failure it stays as it is. */
void relay_open(struct relay *ret_relay);
void relay_close(struct relay *relay);
/* Passes one message on, with its descriptors. It waits for a moment at most. Returns false if there was none. */
bool relay_pass_on(const struct relay *relay);

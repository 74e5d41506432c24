/* sockets.h - the sockets on which a gateway listens. */
#pragma once

#include "net/listen.h"

/* Takes the sockets that systemd passed. Without any, it listens on addresses, or on defaults if that is NULL. Both are
 * lists with commas. port is for an address that has none. 0, or -errno after a message. */
int gateway_open_sockets(const char *addresses, const char *defaults, uint16_t port, struct listen_sockets *sockets);
/* systemd has the sockets, and starts the program again at the next connection. */
bool gateway_is_activated(const struct listen_sockets *sockets);

/* interface.h - puts a floating address on a network interface of this host, through rtnetlink(7).
 *
 * A floating address is an IP address that moves from host to host with a service. It always has a limited lifetime, so
 * the kernel deletes it if the program that renews it hangs. Changes need CAP_NET_ADMIN. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/floating.h"
#include "neighbours.h"

/* Adds the address, or renews its lifetime. The kernel deletes the address after this many seconds, or somewhat later.
 * Programs can bind to the address at once. Returns 0 or -errno. */
int interface_add(const struct floating *floating, uint32_t seconds);
/* Deletes the address. Returns 0, even if the address was not there, or -errno. */
int interface_delete(const struct floating *floating);

/* Returns a socket on which the kernel reports changes of addresses, for interface_lost_address. Returns -errno after a
 * failure. */
int interface_watch(void);
/* True if any address of this host was deleted since the last call, or if the kernel has dropped reports. "watch" is
 * the socket from interface_watch. The call never waits. */
bool interface_lost_address(int watch);

/* interface.h - puts a floating address on a network interface of this host, and tells the neighbours.
 *
 * A floating address is an IP address that moves from host to host with a service. The neighbours are the other
 * machines on that network. They cache which host has an address, and are updated with ARP (IPv4) or neighbour
 * discovery (IPv6). The functions need CAP_NET_ADMIN and CAP_NET_RAW. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/floating.h"

/* Adds the address, or renews its lifetime. The kernel deletes the address after this many seconds, or somewhat later.
 * Programs can bind to the address at once. Returns 0 or -errno. */
int interface_add(const struct floating *floating, uint32_t seconds);
/* Deletes the address. Returns 0, even if the address was not there, or -errno. */
int interface_delete(const struct floating *floating);
/* Tells the neighbours that this host has the address now. Only an Ethernet interface sends anything. Returns 0 or
 * -errno. */
int interface_announce(const struct floating *floating);
/* Asks the neighbours whether the address is in use, which takes up to a second. Returns 1 if another machine has it,
 * or -errno after a failure. Returns 0 if none has answered, or if the interface is not Ethernet. */
int interface_probe(const struct floating *floating);

/* Returns a socket on which the kernel reports changes of addresses, for interface_lost_address. Returns -errno after a
 * failure. */
int interface_watch(void);
/* True if any address of this host was deleted since the last call, or if the kernel has dropped reports. "watch" is
 * the socket from interface_watch. The call never waits. */
bool interface_lost_address(int watch);

/* interface.h - puts a floating address on its interface. The functions need CAP_NET_ADMIN and CAP_NET_RAW. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/floating.h"

/* Adds the address, or sets its lifetime. The kernel deletes it after seconds, or somewhat later. Programs can
 * bind to it at once. 0 or -errno. */
int interface_add(const struct floating *floating, uint32_t seconds);
/* 0, also if the address was not there. Else -errno. */
int interface_delete(const struct floating *floating);
/* Tells the neighbours that this host has the address now. 0 or -errno. */
int interface_announce(const struct floating *floating);
/* Asks the neighbours for up to a second. 1: another machine has the address. 0: none has answered. Else -errno. */
int interface_probe(const struct floating *floating);

/* A socket for interface_lost_address, or -errno. */
int interface_watch(void);
/* True if any address of this host was deleted since the last call. Never waits. */
bool interface_lost_address(int watch);

/* floating.h - an IP address that moves between hosts together with a service. */
#pragma once

#include <netinet/in.h>

/* Addresses of one service. */
#define FLOATING_MAX 8

struct floating {
        int family;                          /* AF_INET or AF_INET6 */
        unsigned size;                       /* of the address: 4 or 16 */
        unsigned char bytes[16];
        unsigned network_bits;               /* after the '/', or else all bits. They only select the interface */
        unsigned interface;                  /* its index; floating_find sets it */
        char text[INET6_ADDRSTRLEN];
};

/* Both functions return NULL, or a phrase that says what is wrong. */

/* Accepts "192.0.2.10", "192.0.2.10/24" and the same in IPv6. */
const char *floating_parse(const char *text, struct floating *ret_floating);
/* Finds the interface that is in the network of the address. Refuses an address that the host has as its own. */
const char *floating_find(struct floating *floating);

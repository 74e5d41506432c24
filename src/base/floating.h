/* floating.h - an IP address that moves between hosts together with a service.
 *
 * The user names only the address, such as 192.0.2.10. The host that runs the service adds it to the interface that is
 * in the same network, always as a /32 or /128. This file parses such addresses, and finds that interface. It changes
 * nothing on the host. */
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

/* Addresses of one service. */
#define FLOATING_MAX 8

struct floating {
        int family;    /* AF_INET or AF_INET6 */
        unsigned size; /* of the address: 4 or 16 */
        unsigned char bytes[16];
        unsigned network_bits; /* after the '/', or else all bits. They only select the interface */
        char text[INET6_ADDRSTRLEN];

        /* floating_find sets these. */
        unsigned interface; /* its index */
        bool has_carrier;
        bool is_here;      /* an interface of this host has the address */
        bool is_broadcast; /* it is the last or the first address of the network */
};

/* The next two functions return NULL, or a static text that says what is wrong. */

/* Accepts "192.0.2.10", "192.0.2.10/24" and the same in IPv6. */
const char *floating_parse(const char *text, struct floating *ret_floating);
/* Finds the interface that is in the network of the address. Refuses an address that the host has as its own. */
const char *floating_find(struct floating *floating);

/* Returns true if the socket address has this IP address. */
bool floating_is(const struct floating *floating, const struct sockaddr *address);
/* Parses addresses with spaces between them, and skips wrong ones. Returns how many there are. */
size_t floating_parse_all(const char *text, struct floating ret_all[FLOATING_MAX]);
/* Writes a text that is equal for equal sets of addresses: the sorted list, "none", or the beginning of the list and a
 * checksum of all. size is at least 32. */
void floating_format_all(const struct floating *all, size_t count, char *text, size_t size);

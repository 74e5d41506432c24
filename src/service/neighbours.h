/* neighbours.h - tells the other machines on a network about a floating address, or asks them about it.
 *
 * A floating address is an IP address that moves from host to host with a service. The other machines, the neighbours,
 * cache which Ethernet address belongs to it. After a move, an "announcement" updates their caches. Before the first
 * use, a "probe" asks whether some machine has the address already.
 *
 *          announcement                          probe
 *   IPv4   ARP request from the address itself   ARP request from 0.0.0.0   RFC 5227, sections 2.3 and 2.1
 *   IPv6   neighbour advertisement               neighbour solicitation     RFC 4861, sections 7.2.6 and 7.2.2
 *
 * The functions need CAP_NET_RAW. */
#pragma once

#include "base/floating.h"

/* Tells the neighbours that this host has the address now. Only an Ethernet interface sends anything. Returns 0 or
 * -errno. */
int interface_announce(const struct floating *floating);
/* Asks the neighbours whether the address is in use, which takes up to a second. Returns 1 if another machine has it,
 * or -errno after a failure. Returns 0 if none has answered, or if the interface is not Ethernet. */
int interface_probe(const struct floating *floating);

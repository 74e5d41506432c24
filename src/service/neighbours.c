#include "neighbours.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/cleanup.h"
#include "base/os/clock.h"

/* interface_probe sends this many probes, and waits PROBE_MS for an answer to each. */
#define PROBES 3
#define PROBE_MS 300

/* A raw socket for the interface of a floating address. */
struct link {
        int fd;
        bool is_ethernet; /* false for a tunnel, for example, which has no neighbours to tell */
        unsigned char mac[ETH_ALEN];
};

static void close_link(struct link *link)
{
        cleanup_close(&link->fd);
}

static int open_socket(const struct floating *floating)
{
        if (floating->family == AF_INET6)
                return socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);
        return socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

/* Returns 0 or -errno, like the functions below that send a packet. */
static int open_link(const struct floating *floating, struct link *ret_link)
{
        _cleanup_close_ int fd = open_socket(floating);
        struct ifreq request = { 0 };

        if (fd < 0)
                return -errno;
        if (!if_indextoname(floating->interface, request.ifr_name))
                return -errno;
        if (ioctl(fd, SIOCGIFHWADDR, &request) < 0)
                return -errno;
        ret_link->fd = TAKE_FD(fd);
        ret_link->is_ethernet = request.ifr_hwaddr.sa_family == ARPHRD_ETHER;
        memcpy(ret_link->mac, request.ifr_hwaddr.sa_data, ETH_ALEN);
        return 0;
}

/* --- IPv4 --- */

/* Asks all neighbours for the floating address. "sender" is the IPv4 address that the request claims to come from. */
static int send_arp(const struct link *link, const struct floating *floating, const void *sender)
{
        struct sockaddr_ll all = { .sll_family = AF_PACKET,
                                   .sll_protocol = htons(ETH_P_ARP),
                                   .sll_ifindex = (int)floating->interface,
                                   .sll_halen = ETH_ALEN };
        struct ether_arp arp = { .ea_hdr = { .ar_hrd = htons(ARPHRD_ETHER),
                                             .ar_pro = htons(ETH_P_IP),
                                             .ar_hln = ETH_ALEN,
                                             .ar_pln = 4,
                                             .ar_op = htons(ARPOP_REQUEST) } };

        memset(all.sll_addr, 0xff, ETH_ALEN);
        memcpy(arp.arp_sha, link->mac, ETH_ALEN);
        memcpy(arp.arp_spa, sender, sizeof(arp.arp_spa));
        memcpy(arp.arp_tpa, floating->bytes, sizeof(arp.arp_tpa));
        if (sendto(link->fd, &arp, sizeof(arp), 0, (struct sockaddr *)&all, sizeof(all)) < 0)
                return -errno;
        return 0;
}

static int announce_ipv4(const struct link *link, const struct floating *floating)
{
        return send_arp(link, floating, floating->bytes);
}

static int probe_ipv4(const struct link *link, const struct floating *floating)
{
        /* Without a sender address, the request changes no neighbour's cache. */
        const struct in_addr no_sender = { 0 };
        struct sockaddr_ll arp_packets = {
                .sll_family = AF_PACKET,
                .sll_protocol = htons(ETH_P_ARP),
                .sll_ifindex = (int)floating->interface,
        };

        /* The socket was created with protocol 0, so it receives no answer until it is bound. */
        if (bind(link->fd, (struct sockaddr *)&arp_packets, sizeof(arp_packets)) < 0)
                return -errno;
        return send_arp(link, floating, &no_sender);
}

/* --- IPv6 --- */

/* An advertisement and a solicitation have the same layout. */
struct discovery {
        struct nd_neighbor_advert message;
        struct nd_opt_hdr option;
        unsigned char mac[ETH_ALEN];
};

/* Receivers ignore a neighbour discovery packet with any other hop limit than 255. */
static int set_hop_limit(const struct link *link)
{
        const int hops = 255;

        if (setsockopt(link->fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) < 0)
                return -errno;
        return 0;
}

/* Adds the floating address and the Ethernet address to the packet, and sends it to a multicast group. */
static int send_discovery(const struct link *link, const struct floating *floating, struct discovery packet,
                          struct in6_addr group)
{
        struct sockaddr_in6 to = { .sin6_family = AF_INET6, .sin6_scope_id = floating->interface, .sin6_addr = group };

        memcpy(&packet.message.nd_na_target, floating->bytes, floating->size);
        packet.option.nd_opt_len = 1; /* in units of 8 bytes */
        memcpy(packet.mac, link->mac, ETH_ALEN);
        if (sendto(link->fd, &packet, sizeof(packet), 0, (struct sockaddr *)&to, sizeof(to)) < 0)
                return -errno;
        return 0;
}

static int announce_ipv6(const struct link *link, const struct floating *floating)
{
        const struct discovery packet = {
                .message.nd_na_type = ND_NEIGHBOR_ADVERT,
                .message.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE,
                .option.nd_opt_type = ND_OPT_TARGET_LINKADDR,
        };
        const struct in6_addr all_nodes = { .s6_addr = { 0xff, 0x02, [15] = 1 } }; /* ff02::1 */
        struct sockaddr_in6 source = { .sin6_family = AF_INET6 };
        const int r = set_hop_limit(link);

        if (r < 0)
                return r;
        /* The packet is sent from the floating address itself. */
        memcpy(&source.sin6_addr, floating->bytes, floating->size);
        if (bind(link->fd, (struct sockaddr *)&source, sizeof(source)) < 0)
                return -errno;
        return send_discovery(link, floating, packet, all_nodes);
}

/* Returns the group on which the owner of the address listens. That is ff02::1:ffXX:XXXX, with the last three bytes of
 * the address. */
static struct in6_addr make_solicited_group(const struct floating *floating)
{
        struct in6_addr group = { .s6_addr = { 0xff, 0x02, [11] = 1, [12] = 0xff } };

        memcpy(&group.s6_addr[13], &floating->bytes[13], 3);
        return group;
}

/* The kernel chooses the source, because this host need not have the floating address. */
static int probe_ipv6(const struct link *link, const struct floating *floating)
{
        const struct discovery packet = {
                .message.nd_na_type = ND_NEIGHBOR_SOLICIT,
                .option.nd_opt_type = ND_OPT_SOURCE_LINKADDR,
        };
        const int r = set_hop_limit(link);

        if (r < 0)
                return r;
        return send_discovery(link, floating, packet, make_solicited_group(floating));
}

/* --- both families --- */

int interface_announce(const struct floating *floating)
{
        _cleanup_(close_link) struct link link = { .fd = -1 };
        const int r = open_link(floating, &link);

        if (r < 0)
                return r;
        if (!link.is_ethernet)
                return 0;
        return floating->family == AF_INET6 ? announce_ipv6(&link, floating) : announce_ipv4(&link, floating);
}

/* Reads one packet, and returns true if it shows that its sender has the address. */
static bool receive_claim(int fd, const struct floating *floating)
{
        struct nd_neighbor_advert advert;
        struct ether_arp arp;

        if (floating->family == AF_INET)
                return recv(fd, &arp, sizeof(arp), 0) == (ssize_t)sizeof(arp) &&
                       memcmp(arp.arp_spa, floating->bytes, sizeof(arp.arp_spa)) == 0;
        return recv(fd, &advert, sizeof(advert), 0) == (ssize_t)sizeof(advert) &&
               advert.nd_na_type == ND_NEIGHBOR_ADVERT &&
               memcmp(advert.nd_na_target.s6_addr, floating->bytes, sizeof(floating->bytes)) == 0;
}

static bool wait_for_claim(int fd, const struct floating *floating)
{
        uint64_t now_ms = clock_monotonic_ms(), end_ms = now_ms + PROBE_MS;

        for (; now_ms < end_ms; now_ms = clock_monotonic_ms())
                if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, (int)(end_ms - now_ms)) > 0 &&
                    receive_claim(fd, floating))
                        return true;
        return false;
}

int interface_probe(const struct floating *floating)
{
        _cleanup_(close_link) struct link link = { .fd = -1 };
        int r = open_link(floating, &link);

        if (r < 0)
                return r;
        if (!link.is_ethernet)
                return 0;
        for (int i = 0; i < PROBES; i++) {
                r = floating->family == AF_INET6 ? probe_ipv6(&link, floating) : probe_ipv4(&link, floating);
                if (r < 0)
                        return r;
                if (wait_for_claim(link.fd, floating))
                        return 1;
        }
        return 0;
}

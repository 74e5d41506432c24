/* interface.c - adds and deletes floating addresses through rtnetlink, and sends the ARP and IPv6 packets that announce
 * or probe them. See interface.h. */
#include "interface.h"

#include <errno.h>
#include <linux/rtnetlink.h>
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

/* --- addresses --- */

struct request {
        struct nlmsghdr header;
        struct ifaddrmsg address;
        unsigned char attributes[128];
};

static void append_attribute(struct request *request, unsigned short type, const void *data, size_t size)
{
        struct rtattr attribute = { .rta_len = (unsigned short)RTA_LENGTH(size), .rta_type = type };
        unsigned char *end = (unsigned char *)request + request->header.nlmsg_len;

        memcpy(end, &attribute, sizeof(attribute));
        memcpy(end + sizeof(attribute), data, size);
        request->header.nlmsg_len += attribute.rta_len;
}

/* Builds a request of the type RTM_NEWADDR or RTM_DELADDR. The address gets the longest prefix, /32 or /128. */
static struct request request_about(const struct floating *floating, unsigned short type)
{
        struct request request = {
                .header = { .nlmsg_len = NLMSG_LENGTH(sizeof(struct ifaddrmsg)),
                            .nlmsg_type = type,
                            .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK },
                .address = { .ifa_family = (unsigned char)floating->family,
                             .ifa_index = floating->interface,
                             .ifa_prefixlen = (unsigned char)(floating->size * 8) },
        };

        append_attribute(&request, IFA_LOCAL, floating->bytes, floating->size);
        append_attribute(&request, IFA_ADDRESS, floating->bytes, floating->size);
        return request;
}

/* Sends the request, and returns the kernel's answer, which is 0 or -errno. */
static int ask_kernel(const struct request *request)
{
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
        struct {
                struct nlmsghdr header;
                struct nlmsgerr result;
        } answer;

        if (fd < 0 || send(fd, request, request->header.nlmsg_len, 0) < 0 || recv(fd, &answer, sizeof(answer), 0) < 0)
                return -errno;
        return answer.result.error;
}

int interface_add(const struct floating *floating, uint32_t seconds)
{
        struct request request = request_about(floating, RTM_NEWADDR);
        struct ifa_cacheinfo times = { .ifa_prefered = seconds, .ifa_valid = seconds };
        /* Only IPv6 uses these flags. Without IFA_F_NODAD, programs could not bind to the address until the kernel had
         * finished its duplicate address detection. IFA_F_NOPREFIXROUTE keeps the kernel from adding a route for the
         * address's prefix. */
        uint32_t flags = IFA_F_NODAD | IFA_F_NOPREFIXROUTE;

        request.header.nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
        if (floating->family == AF_INET6) {
                append_attribute(&request, IFA_FLAGS, &flags, sizeof(flags));
                /* A preferred lifetime of 0 marks the address as deprecated. Otherwise outgoing connections, including
                 * dlock's own, would use the address as their source, and would break when it moves to another host. */
                times.ifa_prefered = 0;
        }
        append_attribute(&request, IFA_CACHEINFO, &times, sizeof(times));
        return ask_kernel(&request);
}

int interface_delete(const struct floating *floating)
{
        struct request request = request_about(floating, RTM_DELADDR);
        int r = ask_kernel(&request);

        return r == -EADDRNOTAVAIL ? 0 : r;
}

int interface_watch(void)
{
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
        struct sockaddr_nl groups = { .nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR };

        return fd < 0 || bind(fd, (struct sockaddr *)&groups, sizeof(groups)) < 0 ? -errno : TAKE_FD(fd);
}

bool interface_lost_address(int watch)
{
        struct nlmsghdr header;
        bool lost = false;

        while (recv(watch, &header, sizeof(header), 0) > 0)
                lost = lost || header.nlmsg_type == RTM_DELADDR;
        /* ENOBUFS means that the kernel has dropped messages, and one of them may have reported a deletion. */
        return lost || errno == ENOBUFS;
}

/* --- announcements --- */

/* Sends an ARP probe or announcement (RFC 5227, sections 2.1 and 2.3). A probe has no sender address, so it changes no
 * neighbour's cache. */
static int send_arp(int fd, const struct floating *floating, const void *mac, bool is_probe)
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
        memcpy(arp.arp_sha, mac, ETH_ALEN);
        if (!is_probe)
                memcpy(arp.arp_spa, floating->bytes, sizeof(arp.arp_spa));
        memcpy(arp.arp_tpa, floating->bytes, sizeof(arp.arp_tpa));
        return sendto(fd, &arp, sizeof(arp), 0, (struct sockaddr *)&all, sizeof(all)) < 0 ? -errno : 0;
}

/* Sends an IPv6 neighbour solicitation as a probe, or an advertisement as an announcement (RFC 4861, sections 7.2.2 and
 * 7.2.6). Both have the same layout, so one struct serves for both. */
static int send_discovery(int fd, const struct floating *floating, const void *mac, bool is_probe)
{
        struct sockaddr_in6 to = { .sin6_family = AF_INET6,
                                   .sin6_scope_id = floating->interface,
                                   .sin6_addr.s6_addr = { 0xff, 0x02, [15] = 1 } };
        struct sockaddr_in6 source = { .sin6_family = AF_INET6 };
        struct {
                struct nd_neighbor_advert message;
                struct nd_opt_hdr option;
                unsigned char mac[ETH_ALEN];
        } packet = {
                .message.nd_na_type = is_probe ? ND_NEIGHBOR_SOLICIT : ND_NEIGHBOR_ADVERT,
                .message.nd_na_flags_reserved = is_probe ? 0 : ND_NA_FLAG_OVERRIDE,
                .option = { .nd_opt_type = is_probe ? ND_OPT_SOURCE_LINKADDR : ND_OPT_TARGET_LINKADDR,
                            .nd_opt_len = 1 },
        };
        /* Receivers ignore a neighbour discovery packet with any other hop limit. */
        int hops = 255;

        memcpy(&packet.message.nd_na_target, floating->bytes, floating->size);
        memcpy(packet.mac, mac, ETH_ALEN);
        source.sin6_addr = packet.message.nd_na_target;
        /* An announcement goes to ff02::1, which reaches all machines on the link. A probe goes to the solicited-node
         * multicast address, which is made from the last three bytes of the address. */
        if (is_probe)
                memcpy(to.sin6_addr.s6_addr + 11,
                       (uint8_t[]){ 1, 0xff, floating->bytes[13], floating->bytes[14], floating->bytes[15] }, 5);
        /* An announcement is sent from the floating address itself. A probe leaves the source to the kernel, because
         * this host need not have the address. */
        if (setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) < 0 ||
            (!is_probe && bind(fd, (struct sockaddr *)&source, sizeof(source)) < 0))
                return -errno;
        return sendto(fd, &packet, sizeof(packet), 0, (struct sockaddr *)&to, sizeof(to)) < 0 ? -errno : 0;
}

static int open_socket(const struct floating *floating)
{
        if (floating->family == AF_INET6)
                return socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);
        return socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

/* Gets the interface's Ethernet address, and returns 1. Returns 0 if the interface is not Ethernet, as with a tunnel.
 * Returns -errno after a failure. "fd" is the unchecked result of open_socket, so a failure of that call is reported
 * here too. */
static int find_mac(int fd, const struct floating *floating, unsigned char ret_mac[ETH_ALEN])
{
        struct ifreq link = { 0 };

        if (fd < 0 || !if_indextoname(floating->interface, link.ifr_name) || ioctl(fd, SIOCGIFHWADDR, &link) < 0)
                return -errno;
        memcpy(ret_mac, link.ifr_hwaddr.sa_data, ETH_ALEN);
        return link.ifr_hwaddr.sa_family == ARPHRD_ETHER;
}

int interface_announce(const struct floating *floating)
{
        _cleanup_close_ int fd = open_socket(floating);
        unsigned char mac[ETH_ALEN] = { 0 };
        int r = find_mac(fd, floating, mac);

        if (r <= 0)
                return r;
        if (floating->family == AF_INET6)
                return send_discovery(fd, floating, mac, false);
        return send_arp(fd, floating, mac, false);
}

/* --- probes --- */

/* open_socket creates the packet socket with protocol 0, so it receives nothing. The bind here lets it receive the ARP
 * packets of this interface, which wait_for_claim reads. */
static int probe_by_arp(int fd, const struct floating *floating, const void *mac)
{
        struct sockaddr_ll link = { .sll_family = AF_PACKET,
                                    .sll_protocol = htons(ETH_P_ARP),
                                    .sll_ifindex = (int)floating->interface };

        return bind(fd, (struct sockaddr *)&link, sizeof(link)) < 0 ? -errno : send_arp(fd, floating, mac, true);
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
        _cleanup_close_ int fd = open_socket(floating);
        unsigned char mac[ETH_ALEN] = { 0 };
        int r = find_mac(fd, floating, mac);

        if (r <= 0)
                return r;
        for (int i = 0; i < PROBES; i++) {
                r = floating->family == AF_INET6 ? send_discovery(fd, floating, mac, true)
                                                 : probe_by_arp(fd, floating, mac);
                if (r < 0)
                        return r;
                if (wait_for_claim(fd, floating))
                        return 1;
        }
        return 0;
}

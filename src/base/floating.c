/* floating.c - parses and formats IP addresses that move between hosts, and finds the interface for one. */
#include "base/floating.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"

static bool can_move(const struct floating *floating)
{
        struct in6_addr ipv6;

        /* In IPv4, 127 begins loopback addresses, and those from 224 on are multicast or reserved. */
        if (floating->family == AF_INET)
                return floating->bytes[0] != 0 && floating->bytes[0] != 127 && floating->bytes[0] < 224;
        memcpy(&ipv6, floating->bytes, sizeof(ipv6));
        return floating->bytes[0] != 0 && !IN6_IS_ADDR_LINKLOCAL(&ipv6) && !IN6_IS_ADDR_MULTICAST(&ipv6);
}

const char *floating_parse(const char *text, struct floating *ret_floating)
{
        bool is_ipv6 = strchr(text, ':');
        struct floating floating = { .family = is_ipv6 ? AF_INET6 : AF_INET, .size = is_ipv6 ? 16 : 4 };
        size_t length = strcspn(text, "/");
        uint64_t all_bits = is_ipv6 ? 128 : 32, bits = all_bits;

        if (length < sizeof(floating.text))
                memcpy(floating.text, text, length);
        if (inet_pton(floating.family, floating.text, floating.bytes) != 1 ||
            (text[length] && !parse_u64(text + length + 1, &bits)) || bits > all_bits)
                return "expected an IP address, such as 192.0.2.10, 192.0.2.10/24 or 2001:db8::10";
        if (!can_move(&floating))
                return "expected a unicast address that is not loopback or link-local";
        floating.network_bits = (unsigned)bits;
        *ret_floating = floating;
        return NULL;
}

static const unsigned char *bytes_of(const struct sockaddr *address, int family)
{
        if (family == AF_INET)
                return (const void *)&((const struct sockaddr_in *)(const void *)address)->sin_addr;
        return ((const struct sockaddr_in6 *)(const void *)address)->sin6_addr.s6_addr;
}

bool floating_is(const struct floating *floating, const struct sockaddr *address)
{
        return address->sa_family == floating->family &&
               memcmp(bytes_of(address, floating->family), floating->bytes, floating->size) == 0;
}

/* Counts the leading bits that "a" shares with the address. Both are of the family of "floating". */
static unsigned count_common_bits(const unsigned char *a, const struct sockaddr *address,
                                  const struct floating *floating)
{
        const unsigned char *b = bytes_of(address, floating->family);
        unsigned bits = 0;

        while (bits < floating->size * 8 && ((a[bits / 8] ^ b[bits / 8]) & (0x80 >> bits % 8)) == 0)
                bits++;
        return bits;
}

/* True for the broadcast address of the interface's network, and for the first and last address in it. IPv6 reserves no
 * such addresses, and neither does a network of two addresses (RFC 3021). */
static bool is_broadcast(const struct floating *floating, const struct ifaddrs *one, unsigned common, unsigned prefix)
{
        uint32_t address, host_mask;

        if (floating->family != AF_INET || prefix > 30 || common < prefix)
                return false;
        if ((one->ifa_flags & IFF_BROADCAST) && one->ifa_broadaddr && floating_is(floating, one->ifa_broadaddr))
                return true;
        memcpy(&address, floating->bytes, sizeof(address));
        host_mask = UINT32_MAX >> prefix;
        return (ntohl(address) & host_mask) == 0 || (ntohl(address) & host_mask) == host_mask;
}

const char *floating_find(struct floating *floating)
{
        const char *problem = "no interface of this host is in its network";
        unsigned all_bits = floating->size * 8, best_bits = 0;
        unsigned char ones[16];
        struct ifaddrs *all;

        if (getifaddrs(&all) < 0)
                return strerror(errno);
        memset(ones, 0xff, sizeof(ones));
        floating->is_here = floating->is_broadcast = false;
        for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
                if (!one->ifa_addr || one->ifa_addr->sa_family != floating->family)
                        continue;
                unsigned common = count_common_bits(floating->bytes, one->ifa_addr, floating);
                unsigned prefix = count_common_bits(ones, one->ifa_netmask, floating);

                floating->is_here = floating->is_here || common == all_bits;
                if (one->ifa_flags & IFF_LOOPBACK)
                        continue;
                floating->is_broadcast = floating->is_broadcast || is_broadcast(floating, one, common, prefix);
                /* This interface has the very address, with a network such as /24. dlock-address adds an address
                 * as a /32 or /128, so somebody else has added this one. */
                if (common == all_bits && prefix < all_bits) {
                        problem = "this host has it as an address of its own";
                        break;
                }
                /* Among the interfaces in its network, the one with the most similar address wins. */
                bool has_interface = problem == NULL;
                if (common < MIN(prefix, floating->network_bits) || (has_interface && common <= best_bits))
                        continue;
                problem = NULL;
                best_bits = common;
                floating->interface = if_nametoindex(one->ifa_name);
                floating->has_carrier = one->ifa_flags & IFF_RUNNING;
        }
        freeifaddrs(all);
        return problem;
}

size_t floating_parse_all(const char *text, struct floating ret_all[FLOATING_MAX])
{
        char word[INET6_ADDRSTRLEN + 8];
        size_t count = 0;

        for (text += strspn(text, " "); *text && count < FLOATING_MAX; text += strspn(text, " ")) {
                size_t size = strcspn(text, " ");

                (void)snprintf(word, sizeof(word), "%.*s", (int)size, text);
                if (floating_parse(word, &ret_all[count]) == NULL)
                        count++;
                text += size;
        }
        return count;
}

static int compare_texts(const void *one, const void *two)
{
        return strcmp(one, two);
}

void floating_format_all(const struct floating *all, size_t count, char *text, size_t size)
{
        char names[FLOATING_MAX][INET6_ADDRSTRLEN], list[sizeof(names)] = "";
        uint32_t checksum = 0;

        for (size_t i = 0; i < count; i++)
                (void)inet_ntop(all[i].family, all[i].bytes, names[i], sizeof(names[i]));
        qsort(names, count, sizeof(*names), compare_texts);
        for (size_t i = 0; i < count; i++)
                text_add(list, sizeof(list), "%s%s", i > 0 ? "," : "", names[i]);
        if (strlen(list) < size) {
                (void)snprintf(text, size, "%s", count > 0 ? list : "none");
                return;
        }
        /* The list is too long, so cut it. A checksum still tells different lists apart. */
        for (const char *at = list; *at; at++)
                checksum = checksum * 65599 + (unsigned char)*at;
        (void)snprintf(text, size, "%.*s... (%08x)", (int)(size - sizeof("... (12345678)")), list, checksum);
}

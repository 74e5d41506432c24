#include "base/floating.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdbool.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"

static bool can_move(const struct floating *floating)
{
        struct in6_addr six;

        if (floating->family == AF_INET)
                return floating->bytes[0] != 0 && floating->bytes[0] != 127 && floating->bytes[0] < 224;
        memcpy(&six, floating->bytes, sizeof(six));
        return floating->bytes[0] != 0 && !IN6_IS_ADDR_LINKLOCAL(&six) && !IN6_IS_ADDR_MULTICAST(&six);
}

const char *floating_parse(const char *text, struct floating *ret_floating)
{
        bool is_six = strchr(text, ':');
        struct floating floating = { .family = is_six ? AF_INET6 : AF_INET, .size = is_six ? 16 : 4 };
        size_t length = strcspn(text, "/");
        uint64_t all_bits = is_six ? 128 : 32, bits = all_bits;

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

/* The number of leading bits that are equal. */
static unsigned common_bits(const unsigned char *a, const unsigned char *b, unsigned size)
{
        unsigned bits = 0;

        while (bits < size * 8 && ((a[bits / 8] ^ b[bits / 8]) & (0x80 >> bits % 8)) == 0)
                bits++;
        return bits;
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
        for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
                unsigned common, prefix;

                if (!one->ifa_addr || one->ifa_addr->sa_family != floating->family || (one->ifa_flags & IFF_LOOPBACK))
                        continue;
                common = common_bits(floating->bytes, bytes_of(one->ifa_addr, floating->family), floating->size);
                prefix = common_bits(ones, bytes_of(one->ifa_netmask, floating->family), floating->size);
                /* dlock-address adds an address without a network, so somebody else added this one. */
                if (common == all_bits && prefix < all_bits) {
                        problem = "this host has it as an address of its own";
                        break;
                }
                if (common < MIN(prefix, floating->network_bits) || (!problem && common <= best_bits))
                        continue;
                problem = NULL;
                best_bits = common;
                floating->interface = if_nametoindex(one->ifa_name);
        }
        freeifaddrs(all);
        return problem;
}

#include "base/floating.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"

/* The first byte of an IPv4 address tells its kind. All from IPV4_MULTICAST on are multicast or reserved. */
#define IPV4_LOOPBACK 127
#define IPV4_MULTICAST 224

static unsigned count_all_bits(const struct floating *floating)
{
        return floating->size * 8;
}

/* --- parsing --- */

static bool can_move(const struct floating *floating)
{
        const unsigned char first_byte = floating->bytes[0];
        struct in6_addr ipv6;

        if (first_byte == 0) /* as in 0.0.0.0 and ::1 */
                return false;
        if (floating->family == AF_INET)
                return first_byte != IPV4_LOOPBACK && first_byte < IPV4_MULTICAST;
        memcpy(&ipv6, floating->bytes, sizeof(ipv6));
        return !IN6_IS_ADDR_LINKLOCAL(&ipv6) && !IN6_IS_ADDR_MULTICAST(&ipv6);
}

/* Reads the part of the text before the slash. */
static bool parse_address(const char *text, struct floating *floating)
{
        const bool is_ipv6 = strchr(text, ':') != NULL;
        const size_t length = strcspn(text, "/");

        if (length >= sizeof(floating->text))
                return false;
        *floating = (struct floating){ .family = is_ipv6 ? AF_INET6 : AF_INET, .size = is_ipv6 ? 16 : 4 };
        memcpy(floating->text, text, length);
        return inet_pton(floating->family, floating->text, floating->bytes) == 1;
}

/* Reads the part after the slash, if there is one. */
static bool parse_network_bits(const char *text, struct floating *floating)
{
        const char *slash = strchr(text, '/');
        uint64_t bits = count_all_bits(floating);

        if (slash && !parse_u64(slash + 1, &bits))
                return false;
        floating->network_bits = (unsigned)bits;
        return bits <= count_all_bits(floating);
}

const char *floating_parse(const char *text, struct floating *ret_floating)
{
        struct floating floating;

        if (!parse_address(text, &floating) || !parse_network_bits(text, &floating))
                return "expected an IP address, such as 192.0.2.10, 192.0.2.10/24 or 2001:db8::10";
        if (!can_move(&floating))
                return "expected a unicast address that is not loopback or link-local";
        *ret_floating = floating;
        return NULL;
}

size_t floating_parse_all(const char *text, struct floating ret_all[FLOATING_MAX])
{
        char word[INET6_ADDRSTRLEN + 8]; /* with room for "/128" */
        size_t count = 0;

        while (count < FLOATING_MAX) {
                text += strspn(text, " ");
                const size_t length = strcspn(text, " ");
                if (length == 0)
                        break;
                (void)snprintf(word, sizeof(word), "%.*s", (int)length, text);
                text += length;

                const char *problem = floating_parse(word, &ret_all[count]);
                if (!problem)
                        count++;
        }
        return count;
}

/* --- finding the interface --- */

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

/* Bit 0 is the highest bit of the first byte. */
static bool get_bit(const unsigned char *bytes, unsigned bit)
{
        return (bytes[bit / 8] & (0x80U >> (bit % 8))) != 0;
}

/* How an address of this host compares with the floating one. For example, 192.0.2.7/24 has 24 network bits, and its
 * first 28 bits are those of 192.0.2.10. */
struct match {
        unsigned network_bits;
        unsigned common_bits;
};

static struct match compare_with(const struct floating *floating, const struct ifaddrs *local)
{
        const unsigned char *address = bytes_of(local->ifa_addr, floating->family);
        const unsigned char *netmask = bytes_of(local->ifa_netmask, floating->family);
        const unsigned all_bits = count_all_bits(floating);
        unsigned network = 0, common = 0;

        while (network < all_bits && get_bit(netmask, network))
                network++;
        while (common < all_bits && get_bit(address, common) == get_bit(floating->bytes, common))
                common++;
        return (struct match){ .network_bits = network, .common_bits = common };
}

/* Returns true for the broadcast address of the interface's network, and for the first and last address in it. */
static bool is_broadcast(const struct floating *floating, const struct ifaddrs *local, struct match match)
{
        uint32_t address;

        /* IPv6 reserves no such addresses, and neither does a network of only two (RFC 3021). */
        if (floating->family != AF_INET || match.network_bits > 30)
                return false;
        if (match.common_bits < match.network_bits)
                return false;
        if ((local->ifa_flags & IFF_BROADCAST) && local->ifa_broadaddr && floating_is(floating, local->ifa_broadaddr))
                return true;
        memcpy(&address, floating->bytes, sizeof(address));

        const uint32_t host_mask = UINT32_MAX >> match.network_bits;
        const uint32_t host_part = ntohl(address) & host_mask;

        return host_part == 0 || host_part == host_mask;
}

/* The examples are addresses of an interface, for the floating address 192.0.2.10. */
enum fit {
        FIT_OTHER_NETWORK, /* 198.51.100.7/24 */
        FIT_SAME_NETWORK,  /* 192.0.2.7/24, or 192.0.2.10/32, as dlock adds it */
        FIT_OWN_ADDRESS,   /* 192.0.2.10/24, which somebody else must have added */
};

static enum fit judge_fit(const struct floating *floating, struct match match)
{
        const unsigned all_bits = count_all_bits(floating);

        if (match.common_bits == all_bits && match.network_bits < all_bits)
                return FIT_OWN_ADDRESS;
        /* The user may have named a larger network than that of the interface. */
        if (match.common_bits >= MIN(match.network_bits, floating->network_bits))
                return FIT_SAME_NETWORK;
        return FIT_OTHER_NETWORK;
}

/* Among the interfaces in the same network, the first with the most common bits wins. */
static const char *choose_interface(struct floating *floating, const struct ifaddrs *all)
{
        const struct ifaddrs *best = NULL;
        unsigned best_bits = 0;

        floating->is_here = false;
        floating->is_broadcast = false;
        for (const struct ifaddrs *local = all; local; local = local->ifa_next) {
                if (!local->ifa_addr || local->ifa_addr->sa_family != floating->family)
                        continue;
                if (floating_is(floating, local->ifa_addr))
                        floating->is_here = true;
                if (local->ifa_flags & IFF_LOOPBACK)
                        continue;

                const struct match match = compare_with(floating, local);
                const enum fit fit = judge_fit(floating, match);
                const bool is_closer = !best || match.common_bits > best_bits;

                if (is_broadcast(floating, local, match))
                        floating->is_broadcast = true;
                if (fit == FIT_OWN_ADDRESS)
                        return "this host has it as an address of its own";
                if (fit == FIT_SAME_NETWORK && is_closer) {
                        best = local;
                        best_bits = match.common_bits;
                        floating->interface = if_nametoindex(best->ifa_name);
                        floating->has_carrier = (best->ifa_flags & IFF_RUNNING) != 0;
                }
        }
        return best ? NULL : "no interface of this host is in its network";
}

const char *floating_find(struct floating *floating)
{
        struct ifaddrs *all;

        if (getifaddrs(&all) < 0)
                return strerror(errno);

        const char *problem = choose_interface(floating, all);

        freeifaddrs(all);
        return problem;
}

/* --- formatting --- */

/* Hosts compare their texts, so all versions of dlock must compute the same number. */
static uint32_t compute_checksum(const char *text)
{
        uint32_t checksum = 0;

        for (size_t i = 0; text[i] != '\0'; i++)
                checksum = checksum * 65599 + (unsigned char)text[i];
        return checksum;
}

static int compare_texts(const void *one, const void *two)
{
        return strcmp(one, two);
}

void floating_format_all(const struct floating *all, size_t count, char *text, size_t size)
{
        char names[FLOATING_MAX][INET6_ADDRSTRLEN], list[sizeof(names)] = "";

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
        const int kept_length = (int)(size - sizeof("... (12345678)"));

        (void)snprintf(text, size, "%.*s... (%08x)", kept_length, list, compute_checksum(list));
}

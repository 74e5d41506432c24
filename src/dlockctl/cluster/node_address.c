/* node_address.c - the addresses at which other hosts can reach this one. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <string.h>

#include "node.h"

/* A message names only as many addresses of this host as fit into this. */
#define CHOICES_BYTES 128

bool node_make_canonical(struct address *address)
{
        int family = strchr(address->host, ':') ? AF_INET6 : AF_INET;
        struct in6_addr bytes;

        return address->kind == ADDRESS_TCP && inet_pton(family, address->host, &bytes) == 1 &&
               inet_ntop(family, &bytes, address->host, sizeof(address->host));
}

bool node_has_interface_at(const char *wanted, char **choices)
{
        struct ifaddrs *all = NULL;
        bool found = false;

        (void)getifaddrs(&all);
        for (const struct ifaddrs *each = all; each; each = each->ifa_next) {
                struct address own = { .kind = ADDRESS_TCP };
                int family = each->ifa_addr ? each->ifa_addr->sa_family : AF_UNSPEC;

                /* A link-local address has the name of its interface behind a percent sign. */
                if ((family != AF_INET && family != AF_INET6) ||
                    getnameinfo(each->ifa_addr, sizeof(struct sockaddr_in6), own.host, sizeof(own.host), NULL, 0,
                                NI_NUMERICHOST) != 0 ||
                    strchr(own.host, '%') || address_is_local(&own))
                        continue;
                found |= strcmp(own.host, wanted) == 0;
                if (choices && strlen(*choices) + strlen(own.host) + 4 < CHOICES_BYTES)
                        phrase_join(choices, " or ", own.host);
        }
        freeifaddrs(all);
        return found;
}

struct address node_read_address(const char *text)
{
        struct address address;
        bool is_numeric = node_parse_address(text, &address) && node_make_canonical(&address);
        char *choices = "";

        if (!node_has_interface_at(is_numeric ? address.host : "", &choices))
                tool_die(EXIT_USAGE,
                         "invalid address %s: expected an IP address of this host that others can reach%s%s%s", text,
                         *choices ? ", such as " : ", but this host has none", choices,
                         is_numeric && !address_is_local(&address)
                                 ? phrase("; behind NAT, also set \"advertise = %s\" under [peer] in leader.ini",
                                          address.host)
                                 : "");
        return address;
}

bool node_is_advertised(const struct node_settings *node)
{
        return *node->advertise && strcmp(node->advertise, "none") != 0;
}

/* A socket unit listens even on an address that the host does not have, so the node itself notices nothing. */
void node_warn_of_lost_address(const char *text)
{
        struct address address, peers;
        struct node_settings node;
        char *choices = "";

        if (!address_parse(text, NODE_PORT, &address) || !node_make_canonical(&address) || address_is_local(&address) ||
            node_has_interface_at(address.host, &choices))
                return;
        for (unsigned number = 0; number < UNITS_NODES; number++) {
                if (!units_is_enabled(number) || node_try_settings(number, &node) != 0 || node_is_advertised(&node) ||
                    !address_parse(node.peers, NODE_PORT, &peers) || !node_make_canonical(&peers) ||
                    strcmp(peers.host, address.host) != 0)
                        continue;
                (void)fflush(stdout);
                tool_warn(
                        "warning: other hosts cannot reach %s at %s, because this host has %s: set peers in %s, "
                        "as in CHANGE ADDRESSES of dlock-cluster(7); on a clone, run \"dlockctl join\" instead",
                        units_of(number).service, address.host, *choices ? choices : "no address",
                        units_settings_file(number));
        }
}

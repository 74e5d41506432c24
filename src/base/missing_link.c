#include "base/missing_link.h"

#include <stdio.h>

#include "base/parse.h"

#define DEFAULT_PEER_PORT 7402

static struct address parse_peer_address(const char *name, const char *text)
{
        struct address address;

        if (address_parse(text, DEFAULT_PEER_PORT, &address) && address.kind == ADDRESS_TCP)
                return address;
        address = (struct address){ .port = DEFAULT_PEER_PORT };
        (void)snprintf(address.host, sizeof(address.host), "the host of %s", name);
        return address;
}

const char *missing_link_describe(const char *one, const char *one_address, const char *other,
                                  const char *other_address, char text[MISSING_LINK_TEXT_BYTES])
{
        const struct address a = parse_peer_address(one, one_address), b = parse_peer_address(other, other_address);

        (void)snprintf(text, MISSING_LINK_TEXT_BYTES,
                       "%s and %s cannot reach each other: open TCP port %u on %s and port %u on %s", one, other,
                       a.port, a.host, b.port, b.host);
        return text;
}

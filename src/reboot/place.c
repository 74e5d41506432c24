#include "place.h"

#include <netdb.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/parse.h"

static bool format_address(const struct sockaddr *address, socklen_t size, char text[NI_MAXHOST])
{
        return getnameinfo(address, size, text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0;
}

/* Connecting a UDP socket sends nothing, but makes the kernel choose a source address. If the destination is on this
 * host, the source is that same address, or 127.0.0.1. */
static bool is_own_address(const struct addrinfo *address)
{
        _cleanup_close_ int fd = socket(address->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        char from_text[NI_MAXHOST], to_text[NI_MAXHOST];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);

        if (fd < 0 || connect(fd, address->ai_addr, address->ai_addrlen) < 0)
                return false;
        if (getsockname(fd, (struct sockaddr *)&from, &size) < 0)
                return false;
        if (!format_address((struct sockaddr *)&from, size, from_text) ||
            !format_address(address->ai_addr, address->ai_addrlen, to_text))
                return false;
        return strcmp(from_text, to_text) == 0 || strcmp(from_text, "127.0.0.1") == 0;
}

enum place place_of_address(const char *text)
{
        struct addrinfo *found = NULL, hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV };
        struct address address;
        bool is_own = false;

        if (!address_parse(text, 0, &address) || address_is_local(&address))
                return PLACE_ELSEWHERE;
        /* Any port will do, because nothing is sent. 9 is that of the service "discard". */
        if (getaddrinfo(address.host, "9", &hints, &found) != 0)
                return PLACE_UNKNOWN;
        for (struct addrinfo *item = found; item && !is_own; item = item->ai_next)
                is_own = is_own_address(item);
        freeaddrinfo(found);
        return is_own ? PLACE_HERE : PLACE_ELSEWHERE;
}

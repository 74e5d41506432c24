#include "gateway/sockets.h"

#include <errno.h>
#include <string.h>

#include "base/diag.h"
#include "config/reader.h"

/* A default address may be left out: some hosts lack IPv6, and only root can write to /run. */
static int open_address(const char *text, uint16_t port, bool is_default, struct listen_sockets *sockets)
{
        struct address address;
        const char *problem = ini_address(text, port, &address);
        int r;

        if (problem) {
                diag_error("%s is no address%s%s: expected a socket path or a numeric address", text,
                           *problem ? ": " : "", problem);
                return -EINVAL;
        }
        r = listen_bind(&address, sockets);
        if (is_default && strchr(address.host, ':') && (r == -EAFNOSUPPORT || r == -EADDRNOTAVAIL))
                return 0;
        if (is_default && address.kind == ADDRESS_UNIX && (r == -EACCES || r == -EROFS)) {
                diag_notice("uses only port %u, because it cannot listen on %s: %s", port, text, strerror(-r));
                return 0;
        }
        if (r < 0)
                diag_error("cannot listen on %s: %s", text,
                           r == -EINVAL ? "expected a socket path or a numeric address" : strerror(-r));
        return r;
}

int gateway_open_sockets(const char *addresses, const char *defaults, uint16_t port, struct listen_sockets *sockets)
{
        const char *rest = addresses ? addresses : defaults;
        char text[LIMIT_ADDRESS_BYTES + 16];
        int r = listen_adopt("clients", sockets);

        if (r < 0)
                diag_error("cannot use the sockets of systemd: %s", strerror(-r));
        while (r == 0 && !gateway_is_activated(sockets) && ini_list_next(&rest, text, sizeof(text)))
                r = open_address(text, port, !addresses, sockets);
        if (r < 0 || sockets->count > 0)
                return r;
        diag_error("--listen has no address: expected a socket path or a numeric address");
        return -EINVAL;
}

bool gateway_is_activated(const struct listen_sockets *sockets)
{
        return sockets->count > 0 && !sockets->own[0];
}

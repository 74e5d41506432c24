#include "web/http/guard.h"

#include <limits.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/parse.h"

/* Copies the host without port and brackets. */
static void take_host(const char *header, char host[LIMIT_ADDRESS_BYTES])
{
        bool is_ipv6 = *header == '[';

        header += is_ipv6;
        (void)snprintf(host, LIMIT_ADDRESS_BYTES, "%.*s", (int)strcspn(header, is_ipv6 ? "]" : ":"), header);
}

/* No other site can have a numeric address as its name. */
static bool is_this_host(const char *header, const struct web_settings *settings)
{
        struct address address = { .kind = ADDRESS_TCP };
        char own[HOST_NAME_MAX + 1] = "";

        take_host(header, address.host);
        if (address_is_numeric(&address) || strcasecmp(address.host, "localhost") == 0)
                return true;
        if (gethostname(own, sizeof(own) - 1) == 0 && *own && strcasecmp(address.host, own) == 0)
                return true;
        for (size_t i = 0; i < settings->host_count; i++)
                if (strcasecmp(address.host, settings->hosts[i]) == 0)
                        return true;
        return false;
}

/* The origin of this program's own pages is its scheme and the host that the browser asks. */
static bool is_own_origin(const char *origin, const char *host)
{
        const char *name = strstr(origin, "://");

        return name && host && strcasecmp(name + 3, host) == 0;
}

/* A link on another site may lead to the dashboard. */
static bool is_followed_link(const struct guard_headers *headers)
{
        return strcmp(headers->method, "GET") == 0 && headers->fetch_mode &&
               strcmp(headers->fetch_mode, "navigate") == 0;
}

const char *guard_refuses(const struct guard_headers *headers, const struct web_settings *settings)
{
        const char *site = headers->fetch_site;

        if (headers->host && !headers->is_local && !is_this_host(headers->host, settings))
                return "The address has a name that this program does not know. "
                       "Use localhost or an IP address, or add the name to hosts in /etc/dlock/web.ini.";
        if (headers->origin && !is_own_origin(headers->origin, headers->host))
                return "A page of another site sent this request.";
        if (site && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0 && !is_followed_link(headers))
                return "A page of another site sent this request.";
        return NULL;
}

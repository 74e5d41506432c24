#include "web/http/guard.h"

#include <limits.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/parse.h"

/* Returns true if the Host header names this host. Any IP address is accepted, because the attack in guard.h needs a
 * name in the DNS. */
static bool is_this_host(const char *header, const struct web_settings *settings)
{
        struct address address = { .kind = ADDRESS_TCP };
        const char *host = *header == '[' ? header + 1 : header;
        char own[HOST_NAME_MAX + 1] = "";

        /* Leave out the port, and the brackets of an IPv6 address. */
        (void)snprintf(address.host, sizeof(address.host), "%.*s", (int)strcspn(host, *header == '[' ? "]" : ":"),
                       host);
        if (address_is_numeric(&address) || strcasecmp(address.host, "localhost") == 0)
                return true;
        if (gethostname(own, sizeof(own) - 1) == 0 && *own && strcasecmp(address.host, own) == 0)
                return true;
        for (size_t i = 0; i < settings->hosts.count; i++)
                if (strcasecmp(address.host, settings->hosts.items[i]) == 0)
                        return true;
        return false;
}

#define UNKNOWN_NAME "The address has a name that this program does not know. Use localhost or an IP address, or "

static const char *explain_unknown_name(const struct web_settings *settings)
{
        if (settings->are_hosts_from_variable)
                return UNKNOWN_NAME "add the name to the variable " WEB_HOSTS_VARIABLE ".";
        return UNKNOWN_NAME "add the name to hosts in /etc/dlock/web.ini.";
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
                return explain_unknown_name(settings);
        if (headers->origin && !is_own_origin(headers->origin, headers->host))
                return "A page of another site sent this request.";
        if (site && strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0 && !is_followed_link(headers))
                return "A page of another site sent this request.";
        return NULL;
}

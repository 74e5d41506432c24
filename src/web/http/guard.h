/* guard.h - keeps pages of other sites from using this program through the browser of a user.
 *
 * A browser sends requests of any page to 127.0.0.1, in the name of its user. It says so in its headers (Origin, and
 * Sec-Fetch-Site from W3C's Fetch Metadata). A site may also let its own name point to 127.0.0.1. Then the browser
 * takes both for one site, but Host has the name. */
#pragma once

#include "web/settings.h"

struct guard_headers {
        const char *method, *host, *origin, *fetch_site, *fetch_mode; /* NULL: there is none */
        bool is_local; /* over a Unix socket, which no browser uses: the host may have any name */
};

/* NULL: accepted. Otherwise a sentence for people. */
const char *guard_refuses(const struct guard_headers *headers, const struct web_settings *settings);

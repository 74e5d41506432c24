/* dispatch.h - checks a complete HTTP request, and passes it to the route for its path and method.
 *
 * Only users of this host may change locks, and the kernel names them. Other hosts may read what web.ini allows. A
 * foreign web page must not act through the browser of a user (guard.h). */
#pragma once

#include "web/http/server.h"

/* What the server knows beyond the request. */
struct dispatch_facts {
        bool has_valid_url;
        bool is_from_other_host;
        bool is_from_unix_socket;
        bool is_above_limit; /* its connection was accepted above the limit of connections */
};

/* Either answers the request, or sets request->name and calls its route, which answers now or later. */
void dispatch_http_request(struct server_request *request, const struct dispatch_facts *facts,
                           const struct server_route *routes);

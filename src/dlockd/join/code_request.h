/* code_request.h - builds the request with which a new node shows its invite code to a cluster (with_code.h). */
#pragma once

#include "dlockd/join/with_code.h"
#include "peer/codec.h"

/* Returns the node's incarnation, which is the id of its database. */
struct id128 code_request_incarnation(const struct with_code *options);

/* Returns the first request for the node that has introduced itself with "welcome". local_host is the IP address of
 * this end of the connection. listen_address is where the new node will listen, or "" for loopback. */
struct node_message code_request_build(const struct with_code *options, const struct peer_hello *welcome,
                                       const char *local_host, const char *listen_address);

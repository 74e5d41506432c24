/* oversize.h - recognizes and refuses requests that are too large for the fixed memory of a connection. */
#pragma once

#include <microhttpd.h>
#include <stdbool.h>

enum oversize { OVERSIZE_TARGET, OVERSIZE_HEADERS, OVERSIZE_BODY };

/* The target is the path with its query. */
bool oversize_is_in_target(const char *target);
bool oversize_is_in_headers(struct MHD_Connection *connection);

/* libmicrohttpd cannot answer in the middle of a request, or when that has used up its memory. So this writes the
 * answer to the socket itself, and shuts its sending half down. */
void oversize_refuse(int fd, enum oversize part);

/* access.h - who is served: root, the gateway's own user, and the members of its group, all on this host (Z4). */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* fd: a connection. False: refusal has one line for the client. */
bool access_allows(int fd, char *refusal, size_t refusal_size);

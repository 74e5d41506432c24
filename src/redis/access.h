/* access.h - the gateway serves only root, its own user and the members of its group, and only on its own host
 * (ADD-ONS.md Z4). */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* fd: a connection. False: refusal has one line for the client. */
bool access_allows(int fd, char *refusal, size_t refusal_size);

/* unix_sockets.h - recognizes the Unix sockets that are bound to a path on one file system.
 *
 * Such a socket keeps the file system busy, but its descriptor does not show the path. So the list comes from
 * sock_diag(7), which covers only the network namespace of the host. */
#pragma once

#include <sys/stat.h>

#include "id_list.h"

/* Lists the sockets on the file system with this device number. After an error, the list is empty or incomplete. */
struct id_list unix_sockets_list(dev_t number);
/* Returns true if a descriptor with this status is one of the listed sockets. */
bool unix_sockets_have(struct id_list sockets, const struct statx *status);

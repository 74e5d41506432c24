/* pair.h - sends a message to another process of dlockctl, over a pair of sockets.
 *
 * The kernel can refuse a message while it is short of memory. If that were ignored, the receiver would wait for ever,
 * and the lock would be renewed all the time. */
#pragma once

#include <stddef.h>

/* Tries again for some milliseconds. If that does not help, it shuts the pair down, so each side acts as if the other
 * had died. It ignores other failures, such as a dead receiver. flags are those of send(2). */
void pair_send(int socket, const void *message, size_t size, int flags);

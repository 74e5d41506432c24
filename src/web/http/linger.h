/* linger.h - waits before the close of a socket, so that its client can read the last answer.
 *
 * If a socket is closed while input still comes, the client gets a reset instead of that answer. So the socket
 * "lingers": its input is discarded until the client closes its end, or WEB_LINGER_MS have passed. */
#pragma once

#include <stdbool.h>

#include "net/loop.h"

enum linger_input { LINGER_NO_INPUT, LINGER_UNREAD_INPUT, LINGER_CLIENT_CLOSED };

/* Looks at a non-blocking socket, and takes nothing from it. */
enum linger_input linger_peek(int fd);

struct lingering {
        int fd;
        void (*on_end)(void *context);
        void *context;
        struct loop_source *io, *timer;
};

/* Takes over the socket. on_end is called after its close, perhaps before this returns, and may free the struct. */
void linger_begin(struct lingering *linger, struct loop *loop, int fd, void (*on_end)(void *context), void *context);
/* Returns false for a zeroed struct. */
bool linger_has_begun(const struct lingering *linger);
/* Closes the socket now, and calls on_end. */
void linger_end(struct lingering *linger);

/* hangup.h - notices that a client leaves while its connection is suspended, which libmicrohttpd does not.
 *
 * Each request for a lock suspends its connection. To add the socket to the event loop each time, and to remove it
 * again, would take a tenth of dlock-web's time. So the socket stays in the loop between requests. */
#pragma once

#include "net/loop.h"

/* One for each connection. It begins zeroed. */
struct hangup_watch {
        struct loop_source *source; /* NULL: the socket is not in the loop */
        loop_handler handler;       /* NULL: nobody wants to know now */
        void *context;
};

/* Lets the loop call the handler once if the client leaves, or has left already. */
void hangup_watch_begin(struct hangup_watch *watch, struct loop *loop, int fd, loop_handler handler, void *context);
/* Forgets the handler. */
void hangup_watch_end(struct hangup_watch *watch);
/* Takes the socket out of the loop. Call it before the socket is closed. */
void hangup_watch_done(struct hangup_watch *watch);

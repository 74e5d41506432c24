#include "web/http/hangup.h"

#include <stddef.h>
#include <sys/epoll.h>

static void on_hangup(void *context, uint32_t events)
{
        struct hangup_watch *watch = context;

        /* The kernel would report the hangup in each iteration. If nobody wants to know now, the next call of
         * hangup_watch_begin() adds the socket again, and so gets the report. */
        watch->source = loop_source_free(watch->source);
        if (watch->handler)
                watch->handler(watch->context, events);
}

void hangup_watch_begin(struct hangup_watch *watch, struct loop *loop, int fd, loop_handler handler, void *context)
{
        watch->handler = handler;
        watch->context = context;
        /* If this fails, the hangup is noticed when something is sent. */
        if (!watch->source)
                (void)loop_add_io(loop, fd, EPOLLRDHUP, on_hangup, watch, &watch->source);
}

void hangup_watch_end(struct hangup_watch *watch)
{
        watch->handler = NULL;
}

void hangup_watch_done(struct hangup_watch *watch)
{
        watch->source = loop_source_free(watch->source);
}

#include "web/http/linger.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "web/limits.h"

static enum linger_input receive(int fd, void *buffer, size_t size, int flags)
{
        const ssize_t received = recv(fd, buffer, size, flags);

        if (received > 0)
                return LINGER_UNREAD_INPUT;
        if (received < 0 && errno == EAGAIN)
                return LINGER_NO_INPUT;
        return LINGER_CLIENT_CLOSED;
}

enum linger_input linger_peek(int fd)
{
        char byte;

        return receive(fd, &byte, 1, MSG_PEEK);
}

void linger_end(struct lingering *linger)
{
        loop_source_free(linger->io);
        loop_source_free(linger->timer);
        (void)close(linger->fd);
        linger->on_end(linger->context);
}

static void on_input(void *context, _unused_ uint32_t events)
{
        static char dropped[64 * 1024];
        struct lingering *linger = context;

        if (receive(linger->fd, dropped, sizeof(dropped), 0) == LINGER_CLIENT_CLOSED)
                linger_end(linger);
}

static void on_timer(void *context, _unused_ uint32_t events)
{
        linger_end(context);
}

void linger_begin(struct lingering *linger, struct loop *loop, int fd, void (*on_end)(void *context), void *context)
{
        *linger = (struct lingering){ .fd = fd, .on_end = on_end, .context = context };

        if (loop_add_io(loop, fd, EPOLLIN, on_input, linger, &linger->io) < 0 ||
            loop_add_timer(loop, on_timer, linger, &linger->timer) < 0) {
                linger_end(linger);
                return;
        }

        loop_timer_set(linger->timer, clock_monotonic_ms() + WEB_LINGER_MS);
}

bool linger_has_begun(const struct lingering *linger)
{
        return linger->timer != NULL;
}

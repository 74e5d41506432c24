#include "web/http/last_request.h"

#include <stddef.h>
#include <sys/epoll.h>

static int microhttpd_epoll_fd = -1;

void last_request_keep_on(int epoll_fd)
{
        microhttpd_epoll_fd = epoll_fd;
}

/* The dynamic linker prefers this function to that of the C library. With EPOLLOUT, a connection that waits to write
 * tries again, and so gets its error.
 * NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library uses reserved names */
__attribute__((visibility("default"))) int epoll_wait(int epoll_fd, struct epoll_event *events, int size,
                                                      int timeout_ms)
{
        const int count = epoll_pwait(epoll_fd, events, size, timeout_ms, NULL);

        if (epoll_fd != microhttpd_epoll_fd)
                return count;

        for (int i = 0; i < count; i++)
                if (events[i].events & EPOLLHUP)
                        events[i].events = EPOLLIN | EPOLLOUT;
        return count;
}

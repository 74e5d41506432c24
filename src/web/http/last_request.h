/* last_request.h - lets libmicrohttpd read a request whose client has closed the connection right after sending it.
 *
 * If a Unix socket is closed, or a TCP connection is reset, epoll reports a hangup together with the unread input.
 * libmicrohttpd then drops that input, so a release would be lost (ADD-ONS.md Z16). It has no option for that, and the
 * hangup can come at any moment after dlock-web has looked. So dlock-web defines epoll_wait() itself, and leaves the
 * hangup out.
 *
 * libmicrohttpd then notices the end as after a close of TCP: at its next read or write, or after half a request, at
 * its idle timeout. */
#pragma once

/* Names the epoll descriptor of libmicrohttpd, or -1. The events of all other descriptors stay as they are. */
void last_request_keep_on(int epoll_fd);

/* system.h - the library's system calls for sockets and processes. None of these functions blocks.
 *
 * They are in one file so that the simulator can link its own versions instead (tests/sim/program.h). The simulator
 * also replaces the functions of state.h, base/os/clock.h, base/os/random.h and base/os/resolver.h. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "base/holder.h"

#define SOCKET_CONNECTING 1

/* Creates a socket, and begins to connect it. Returns 0 if it is connected at once, or SOCKET_CONNECTING if
 * socket_connected() gives the result later. After a failure it returns -errno, and there is no descriptor. */
int socket_connect(const struct sockaddr *address, socklen_t size, int *ret_fd);
/* Returns 0 if the socket is connected, SOCKET_CONNECTING if the attempt still goes on, or -errno. */
int socket_connected(int fd);
/* Changes the events for which epoll watches the socket from "before" to "events". If "before" is 0, the socket is
 * added to epoll. If "events" is 0, it is removed. Returns 0 or -errno. */
int socket_watch(int epoll, int fd, uint32_t before, uint32_t events);
/* socket_receive and socket_send return the number of bytes, or -errno. */
ssize_t socket_receive(int fd, void *data, size_t size);
/* If the parameter "introduces" is true, a file descriptor is sent with the bytes, where that is possible. The
 * descriptor proves to the node that this process is connected directly, because a relay such as ssh -L cannot pass
 * descriptors on. Sending the pid would not be enough: in a container, the process and the node see different pids. */
ssize_t socket_send(int fd, const void *data, size_t size, bool introduces);
void socket_close(int fd);

/* Finds the host name and the systemd unit of a process, and stores them with its pid. A name stays empty if it is too
 * long, is not valid UTF-8, or has control characters. */
void process_describe(uint32_t pid, struct holder *ret_holder);

/* system.h - what the library asks of the system about sockets and processes.
 *
 * This is a seam: the simulator links its own functions in their place (tests/sim/program.h). It does the same for
 * the files of state.h, and for base/os/clock.h, base/os/random.h and base/os/resolver.h. No call blocks. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "base/holder.h"

/* 0: connected; 1: socket_connected will tell; -errno, and then there is no descriptor. */
int socket_connect(const struct sockaddr *address, socklen_t size, int *ret_fd);
/* 0: connected; 1: not yet; -errno. */
int socket_connected(int fd);
/* Changes the events for which epoll waits. 0 stands for a socket that epoll does not know. 0 or -errno. */
int socket_watch(int epoll, int fd, uint32_t before, uint32_t events);
/* These return the number of bytes, or -errno. */
ssize_t socket_receive(int fd, void *data, size_t size);
/* introduces: a descriptor goes with the bytes, if that is possible. A relay such as ssh -L does not pass it on. So the
 * node knows that this process is at the other end, even if a container gives it another number. */
ssize_t socket_send(int fd, const void *data, size_t size, bool introduces);
void socket_close(int fd);

/* The host, the number and the unit of a process. Texts that do not fit, or are not clean, stay empty. */
void process_describe(uint32_t pid, struct holder *ret_holder);

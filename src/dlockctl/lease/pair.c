#include "pair.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

/* The sender may have a deadline to watch, so it must not wait long. */
#define ATTEMPTS_MAX 10
#define PAUSE_MS 1

void pair_send(int socket, const void *message, size_t size, int flags)
{
        for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
                if (send(socket, message, size, flags | MSG_NOSIGNAL) >= 0)
                        return;
                if (errno != ENOMEM && errno != ENOBUFS)
                        return;
                (void)poll(NULL, 0, PAUSE_MS);
        }
        (void)shutdown(socket, SHUT_RDWR);
}

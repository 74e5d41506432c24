/* turn_away.c - accepts clients on the sockets from systemd, and sends each a refusal with the reason. See
 * turn_away.h. */
#include "dlockd/turn_away.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/name.h"
#include "net/listen.h"
#include "net/stream.h"
#include "wire/wire.h"

/* How long to wait for the hello, which is a client's first message. */
#define HELLO_MS 100

/* Writes the reason for the refusal. If the cause is too long, the reason is cut at the last ": " or "; " that fits.
 * The search always finds one, because the fixed words before the cause end in ": ". */
static void write_reason(const char *cause, char reason[LIMIT_REASON_BYTES + 1])
{
        char *end = reason + LIMIT_REASON_BYTES;

        if (snprintf(reason, LIMIT_REASON_BYTES + 1, "the node waits for a repair: %s", cause) > LIMIT_REASON_BYTES) {
                while (strncmp(end, ": ", 2) != 0 && strncmp(end, "; ", 2) != 0)
                        end--;
                *end = 0;
        }
        /* A client accepts only clean UTF-8 text. Drop bytes from the end until the reason is clean. */
        for (size_t size = strlen(reason); !name_is_clean_utf8(reason, size);)
                reason[--size] = 0;
}

static void refuse_client(int fd, const char *cause)
{
        /* The node is not stopping, but WIRE_REFUSAL_STOPPING tells the client to try another node. */
        struct wire_refusal refusal = { .code = WIRE_REFUSAL_STOPPING };
        _cleanup_(bytes_done) struct bytes out = { 0 };
        char hello[1024];

        write_reason(stream_is_unix(fd) ? cause : "the journal of its host says why", refusal.reason);
        /* Wait for the hello first. If the socket closed before the client had sent it, the client would see a failed
         * write, and never read the refusal. The content of the hello does not matter. The "!" silences gcc's warning
         * about the unused result of recv. */
        (void)poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, HELLO_MS);
        (void)!recv(fd, hello, sizeof(hello), 0);
        wire_write_refusal(&out, &refusal);
        (void)send(fd, out.data, out.size, MSG_NOSIGNAL);
}

void turn_away_clients(const char *cause, int timeout_ms)
{
        struct listen_sockets sockets = { 0 };
        struct pollfd ready[LISTEN_FDS_MAX];

        (void)listen_adopt("clients", &sockets);
        for (size_t i = 0; i < sockets.count; i++)
                ready[i] = (struct pollfd){ .fd = sockets.fds[i], .events = POLLIN };
        if (poll(ready, sockets.count, timeout_ms) <= 0)
                return;
        for (size_t i = 0; i < sockets.count; i++) {
                _cleanup_close_ int fd = listen_accept(sockets.fds[i]);

                if (fd >= 0)
                        refuse_client(fd, cause);
        }
}

/* intake.c - accepts connections and begins TLS handshakes, within the budgets of an iteration. */
#include "peer/intake.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#include "base/diag.h"
#include "net/tls.h"
#include "peer/internal.h"

/* A TLS handshake takes 0.5 ms. Further handshakes wait for the next iteration of the event loop. */
#define HANDSHAKES_PER_ITERATION 8
/* The most that a stranger may send until its hello is complete. The handshake and the hello need less than 3 KiB. */
#define EARLY_BYTES_MAX 16384
/* An iteration ends only when no socket is ready. Without this limit, the node would never answer its clients during a
 * flood. Accepting this many takes about 3 ms, and an answer to a client takes about four iterations. */
#define ACCEPTS_PER_ITERATION 32
/* The pause in accepting when descriptors have run out. */
#define ACCEPT_PAUSE_MS 1000
/* The interval between two messages about too many connections. A flood must not hide other lines. */
#define CROWDED_NOTICE_MS 60000

/* --- accepting --- */

static void listen_for(struct peer_hub *hub, uint32_t events)
{
        for (size_t i = 0; i < hub->sockets.count; i++)
                loop_io_set_events(hub->listeners[i], events);
}

static void log_crowding(struct peer_hub *hub, const char *host)
{
        if (hub->now < hub->intake.crowded_notice_at)
                return;
        diag_notice("closed a connection from %s, and will close further ones: too many have not proved to be a node",
                    host[0] != '\0' ? host : "somebody");
        hub->intake.crowded_notice_at = hub->now + CROWDED_NOTICE_MS;
}

/* Takes over the descriptor. */
static void accept_stranger(struct peer_hub *hub, int fd)
{
        struct peer_link *link = hub_add_link(hub, fd, LINK_ACCEPTED);

        if (!link)
                return;
        link->give_up_ms = hub->now + LIMIT_HELLO_MS;
        link->user_refusal = hub_identify_user(link);
        link->stranger = hub_describe_stranger(link);
        if (!hub_make_room_for_stranger(link)) {
                log_crowding(hub, link->host);
                hub_close_link(link, /* reason= */ NULL);
        }
}

/* The socket stays readable after a failed accept, so the loop would spin without a pause. */
static void pause_accepting(struct peer_hub *hub, int error)
{
        listen_for(hub, 0);
        hub->intake.is_paused = true;
        hub->intake.resume_at = hub->now + ACCEPT_PAUSE_MS;
        peer_hub_complain(hub, "cannot accept another node: %s: raise LimitNOFILE, or the system's limits",
                          strerror(-error));
}

static void on_accept(void *context, _unused_ uint32_t events)
{
        const struct listener *listener = context;
        struct peer_hub *hub = listener->hub;

        while (hub->intake.accepts_left > 0) {
                int fd = listen_accept(listener->fd);

                if (fd == -EMFILE || fd == -ENFILE || fd == -ENOBUFS || fd == -ENOMEM)
                        pause_accepting(hub, fd);
                if (fd < 0)
                        return;
                accept_stranger(hub, fd);
                hub->intake.accepts_left--;
        }
        listen_for(hub, 0);
        /* The budget is used up, and more connections may wait. Ask the node to begin its next iteration soon. */
        hub->handler.crowded(hub->handler.context);
}

int hub_listen(struct peer_hub *hub)
{
        for (size_t i = 0; i < hub->sockets.count; i++) {
                hub->intake.listeners[i] = (struct listener){ .hub = hub, .fd = hub->sockets.fds[i] };
                int r = loop_add_io(hub->loop, hub->sockets.fds[i], EPOLLIN, on_accept, &hub->intake.listeners[i],
                                    &hub->listeners[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}

void hub_listen_again(struct peer_hub *hub)
{
        if (!hub->intake.is_paused || hub->now < hub->intake.resume_at)
                return;
        hub->intake.is_paused = false;
        listen_for(hub, EPOLLIN);
}

/* --- the first bytes --- */

/* The second byte of a plain hello is 0 or 1, because its length is below 512. That of a TLS hello is 3. */
static bool begins_with_tls(const struct peer_link *link)
{
        size_t size;
        const uint8_t *data = stream_unread(&link->stream, &size);

        return link->hub->key && !link->stream.tls && size >= 2 && data[1] == 3;
}

static void begin_or_delay_tls(struct peer_link *link)
{
        link->intake.is_tls_delayed = link->hub->intake.handshakes_left == 0;
        if (link->intake.is_tls_delayed)
                return;
        link->hub->intake.handshakes_left--;
        stream_encrypt(&link->stream, tls_new(link->hub->key, /* dials= */ false));
}

int hub_receive_before_hello(struct peer_link *link)
{
        int pending_bytes = 0, r;

        (void)ioctl(link->stream.fd, FIONREAD, &pending_bytes);
        link->intake.early_bytes += (size_t)pending_bytes;
        if (link->intake.early_bytes > EARLY_BYTES_MAX)
                return -EMSGSIZE;
        r = stream_receive(&link->stream, EARLY_BYTES_MAX);
        if (r <= 0)
                return r;
        if (begins_with_tls(link))
                begin_or_delay_tls(link);
        return link->intake.is_tls_delayed ? -EAGAIN : r;
}

void hub_begin_iteration(struct peer_hub *hub)
{
        struct peer_link *link;

        /* on_accept has stopped listening if it has used up its budget. */
        if (hub->intake.accepts_left == 0 && !hub->intake.is_paused)
                listen_for(hub, EPOLLIN);
        hub->intake.accepts_left = ACCEPTS_PER_ITERATION;
        hub->intake.handshakes_left = HANDSHAKES_PER_ITERATION;
        TAILQ_FOREACH(link, &hub->links, link) {
                if (!link->intake.is_tls_delayed)
                        continue;
                begin_or_delay_tls(link);
                hub_update_events(link);
        }
}

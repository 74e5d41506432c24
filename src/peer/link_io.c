/* link_io.c - handles the events of a link's socket. Each function but hub_update_events may free the link. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>

#include "peer/internal.h"

void hub_update_events(struct peer_link *link)
{
        /* Only a few TLS handshakes may begin in one iteration. A link that has to wait reads nothing meanwhile. */
        uint32_t events = link->intake.is_tls_delayed ? 0 : EPOLLIN;

        if (link->state == LINK_CONNECTING)
                events = EPOLLOUT;
        else if (stream_unsent(&link->stream) > 0)
                events |= EPOLLOUT;
        loop_io_set_events(link->source, events);
}

static void send_now(struct peer_link *link)
{
        if (stream_send(&link->stream) < 0)
                hub_close_link(link, "connection lost");
        else
                hub_update_events(link);
}

/* "error" is a negative errno. */
static void close_with_error(struct peer_link *link, int error)
{
        join_dial_note_error(&link->hub->join, link, -error);
        hub_close_link(link, error == -EPROTO ? "what came is not what the other side encrypted" : strerror(-error));
}

static void on_connected(struct peer_link *link)
{
        int r = stream_connect_result(link->stream.fd);

        if (r < 0) {
                close_with_error(link, r);
                return;
        }
        stream_peer_host(link->stream.fd, link->host, sizeof(link->host));
        hub_start_talking(link);
        send_now(link);
}

/* "error" is a negative errno, or 0 if the other side has closed the link. */
static void on_closed_or_failed(struct peer_link *link, int error)
{
        if (link->state == LINK_ACCEPTED)
                hub_on_early_close(link); /* this only informs the daemon, and the link is closed below */

        if (link->state == LINK_SECURING)
                hub_handshake_failed(link, error);
        else if (error == 0)
                hub_close_link(link, "closed by the other side");
        else
                close_with_error(link, error);
}

static void on_bytes_received(struct peer_link *link)
{
        /* Both calls return false if they have freed the link. */
        if (link->state == LINK_SECURING && !hub_greet_if_key_fits(link))
                return;
        if (!hub_take_frames(link->hub, link->cookie))
                return;
        send_now(link);
}

static void on_readable(struct peer_link *link)
{
        const int r = link->state == LINK_ACCEPTED ? hub_receive_before_hello(link)
                                                   : stream_receive(&link->stream, 2 * LIMIT_PEER_FRAME_BYTES);

        if (r > 0)
                on_bytes_received(link);
        else if (r == -EAGAIN)
                send_now(link);
        else
                on_closed_or_failed(link, r);
}

void hub_on_link_events(void *context, uint32_t events)
{
        struct peer_link *link = context;

        if (link->state == LINK_CONNECTING)
                on_connected(link);
        else if (events & (EPOLLIN | EPOLLHUP | EPOLLERR))
                on_readable(link);
        else
                send_now(link);
}

/* send.c - queues messages to peers, and sends them together at the end of an iteration. */
#include "peer/internal.h"

void peer_hub_send_raft(struct peer_hub *hub, const struct raft_message *message)
{
        struct peer_link *link = hub_link_to(hub, message->node);

        if (link)
                peer_write_raft(&link->stream.out, message);
}

void peer_hub_send_node(struct peer_hub *hub, uint64_t node, const void *data, size_t size)
{
        struct peer_link *link = hub_link_to(hub, node);

        if (link)
                peer_write_node(&link->stream.out, data, size);
}

void peer_hub_reply(struct peer_hub *hub, uint64_t cookie, const void *data, size_t size, const char *refused)
{
        struct peer_link *link = hub_find_link(hub, cookie);

        if (!link || link->state != LINK_NEWCOMER)
                return;
        link->awaits_reply = false;
        if (refused)
                peer_hub_complain(hub, "refused a new node from %s: %s", link->host, refused);
        peer_write_node(&link->stream.out, data, size);
}

void peer_hub_join_send(struct peer_hub *hub, const void *data, size_t size)
{
        if (hub->join.link && hub->join.link->state == LINK_JOINING)
                peer_write_node(&hub->join.link->stream.out, data, size);
}

void peer_hub_send(struct peer_hub *hub)
{
        for (struct peer_link *link = TAILQ_FIRST(&hub->links), *next; link; link = next) {
                next = TAILQ_NEXT(link, link);
                if (link->state == LINK_CONNECTING || stream_unsent(&link->stream) == 0)
                        continue;
                if (stream_send(&link->stream) < 0)
                        hub_close_link(link, "connection lost");
                else if (stream_unsent(&link->stream) > LIMIT_PEER_UNSENT_BYTES)
                        hub_close_link(link, "the other side stopped reading");
                else
                        hub_update_events(link);
        }
}

void peer_hub_flush(struct peer_hub *hub)
{
        hub_begin_iteration(hub);
        peer_hub_send(hub);
}

void peer_hub_bye(struct peer_hub *hub)
{
        struct peer_link *link;

        TAILQ_FOREACH(link, &hub->links, link)
                if (link->state == LINK_UP)
                        peer_write_bye(&link->stream.out);
        peer_hub_flush(hub);
}

/* gossip.c - members tell each other who leads, and whom they are linked with. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "peer/internal.h"

/* Older programs close a link that brings news. */
void hub_send_gossip(struct peer_link *link)
{
        const struct bytes *news = &link->hub->news;

        if (link->state == LINK_UP && link->hello.level >= LEVEL_NEWS)
                bytes_put(&link->stream.out, news->data, news->size);
}

bool peer_hub_send_gossip(struct peer_hub *hub, const struct peer_news *news)
{
        struct bytes frame = { 0 };
        struct peer_link *link;

        peer_write_news(&frame, news);
        if (frame.size == hub->news.size && memcmp(frame.data, hub->news.data, frame.size) == 0) {
                bytes_done(&frame);
                return false;
        }
        bytes_done(&hub->news);
        hub->news = frame;
        TAILQ_FOREACH(link, &hub->links, link)
                hub_send_gossip(link);
        return true;
}

bool hub_receive_gossip(struct peer_link *link, const struct peer_frame *frame)
{
        link->hub->changes++;
        if (!link->news)
                link->news = alloc_zeroed(1, sizeof(*link->news));
        return peer_read_news(frame, link->news);
}

const struct peer_news *peer_hub_gossip(const struct peer_hub *hub, uint64_t node)
{
        const struct peer_link *link = hub_link_to((struct peer_hub *)hub, node);

        return link ? link->news : NULL;
}

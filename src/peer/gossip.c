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
        struct member *member = hub_find_member(link->hub, link->node);

        link->hub->changes++;
        if (!link->news)
                link->news = alloc_zeroed(1, sizeof(*link->news));
        if (!peer_read_news(frame, link->news))
                return false;
        if (member)
                member->is_disk_low = link->news->is_disk_low;
        return true;
}

bool peer_hub_was_disk_low(const struct peer_hub *hub, uint64_t node)
{
        const struct member *member = hub_find_member((struct peer_hub *)hub, node);

        return member && member->is_disk_low && peer_is_needed(member->need);
}

const struct peer_news *peer_hub_gossip(const struct peer_hub *hub, uint64_t node)
{
        const struct peer_link *link = hub_link_to((struct peer_hub *)hub, node);

        return link ? link->news : NULL;
}

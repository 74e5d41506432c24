/* spare.c - links that are up and not needed: a second one to a member, or one between two nodes that do not vote. */
#include "peer/internal.h"

/* A spare link is closed after this time. By then, both ends send on the other link, or have told their news. */
#define SPARE_MS 1000
/* The node with the lower id closes one of two links. The other node waits longer, in case that program is too old. */
#define SPARE_LATER_MS 3000

static bool is_dialled_by_lower(const struct peer_link *link)
{
        return link->dialled == (link->hub->self.node < link->hello.node);
}

/* The newest link carries the messages, because an older one may be dead. But if both nodes have dialled at the same
 * time, each may see another order. */
bool hub_link_gives_way(const struct peer_link *link, const struct peer_link *before)
{
        return link->hub->now - before->since_ms < HANDSHAKE_MS && is_dialled_by_lower(before) &&
               !is_dialled_by_lower(link);
}

/* 0: the link stays. */
static uint64_t time_left(struct peer_link *link, const struct member *member)
{
        struct peer_hub *hub = link->hub;

        /* Programs of version 1 do not say which process they are, so the other link may be that of a copy. */
        if (member->links_up > 1 && hub_names_process(link) && link != hub_link_to(hub, link->node))
                return hub->self.node < link->node ? SPARE_MS : SPARE_LATER_MS;
        /* If the other node has dialled, it may know of a need that this one does not know yet. */
        return member->need == PEER_NEED_NONE && link->dialled ? SPARE_MS : 0;
}

void hub_review_link(struct peer_link *link, const struct member *member)
{
        uint64_t left_ms = time_left(link, member);
        bool is_probed_seldom = member->need != PEER_NEED_VOTERS;

        if (left_ms == 0)
                link->spare_until_ms = 0;
        else if (link->spare_until_ms == 0)
                link->spare_until_ms = link->hub->now + left_ms;
        if (link->is_probed_seldom != is_probed_seldom)
                stream_probe_seldom(link->stream.fd, is_probed_seldom);
        link->is_probed_seldom = is_probed_seldom;
}

/* dial.c - decides when this node dials another node, and starts these connections.
 *
 * The "hub" has all links of this node, and calls hub_dial at each tick. A member is dialled if it has no link, or if
 * its link must be replaced. After each failure, the pause before the next attempt grows.
 *
 * The hub can also dial one "join address", whose node need not be a known member. A new node uses that to ask a
 * cluster to admit it. */
#include <errno.h>
#include <stdio.h>

#include "base/os/random.h"
#include "peer/internal.h"

/* The first pause between two dials. It doubles up to PEER_REDIAL_MS_MAX. Jitter shortens it by up to half. */
#define REDIAL_FIRST_MS 50
/* A link is "stuck" if TCP gets no answer for the bytes that it has sent. It then counts as suspect for this long. By
 * that time, the kernel of the other end has resumed the link, or has ended it. */
#define SUSPECT_MS 6000

void hub_schedule_redial(struct peer_hub *hub, struct member *member)
{
        member->backoff_ms =
                member->backoff_ms ? MIN(member->backoff_ms * 2, (uint64_t)PEER_REDIAL_MS_MAX) : REDIAL_FIRST_MS;
        member->redial_at_ms = hub->now + member->backoff_ms - random_u64() % (member->backoff_ms / 2);
}

/* Returns NULL on failure. *ret_reason then says why, or is NULL while the host name is still being looked up. If the
 * name has no address, this dials fallback_host, unless that is "". *ret_errno gets the result of the connect. */
static struct peer_link *dial(struct peer_hub *hub, const char *text, const char *fallback_host, int *ret_errno,
                              const char **ret_reason)
{
        struct address address;
        int fd, r;

        if (!address_parse(text, 0, &address)) {
                *ret_reason = "not an address";
                return NULL;
        }
        r = stream_connect(&hub->resolver, &address, &fd, ret_reason);
        if ((r == -EAGAIN || r == -ENXIO || r == -EHOSTUNREACH) && *fallback_host) {
                (void)snprintf(address.host, sizeof(address.host), "%s", fallback_host);
                r = stream_connect(&hub->resolver, &address, &fd, ret_reason);
        }
        *ret_errno = -r;
        if (r == -EAGAIN)
                *ret_reason = NULL;
        if (r < 0)
                return NULL;
        struct peer_link *link = hub_add_link(hub, fd, LINK_CONNECTING);
        if (!link)
                *ret_reason = "no resources";
        return link;
}

/* If another member has found this one at a new address, the "hint", the two addresses are dialled in turn. */
static void dial_member(struct peer_hub *hub, struct member *member)
{
        const char *reason;
        int ignored;
        bool by_hint = member->hint_is_next && member->hint[0];
        struct peer_link *link = dial(hub, by_hint ? member->hint : member->address, member->host, &ignored, &reason);

        member->hint_is_next = !by_hint;
        if (link) {
                link->by_hint = by_hint;
                link->node = member->node;
                member->dialling = true;
        } else if (reason) {
                hub_schedule_redial(hub, member);
        }
}

static void dial_join(struct peer_hub *hub)
{
        const char *reason;

        hub->join = dial(hub, hub->join_address, "", &hub->join_error, &reason);
        /* The host name is still being looked up. join_due stays set, so the next tick tries again. */
        if (!hub->join && !reason)
                return;
        hub->join_due = false;
        if (hub->join)
                hub->join->for_join = true;
        else
                hub->handler.join_down(hub->handler.context, reason);
}

void peer_hub_join(struct peer_hub *hub, const char *address, const struct peer_pin *pin)
{
        if (hub->join)
                hub_close_link(TAKE_POINTER(hub->join), NULL);
        (void)snprintf(hub->join_address, sizeof(hub->join_address), "%s", address ? address : "");
        hub->join_pin = pin ? *pin : (struct peer_pin){ .size = 0 };
        hub->join_wants_tls = hub->join_pin.always_encrypts;
        hub->join_due = address != NULL;
        hub->join_error = 0;
        if (address)
                dial_join(hub);
}

int peer_hub_join_error(const struct peer_hub *hub)
{
        return hub->join_error;
}

void peer_hub_set_urgent(struct peer_hub *hub, uint64_t node)
{
        struct member *member = node != hub->urgent_node ? hub_find_member(hub, node) : NULL;

        if (member)
                member->redial_at_ms = 0;
        hub->urgent_node = node;
}

/* A member is "urgent" if leases depend on the link to it (D4). That is so if both nodes vote. It is also so for the
 * leader of a learner that has clients. Such a learner stores its leader in urgent_node. */
bool hub_is_urgent(const struct peer_hub *hub, const struct member *member)
{
        return member->need == PEER_NEED_VOTERS || member->node == hub->urgent_node;
}

/* After a network cut, TCP resumes each direction of a link separately, and this node sees only its own direction. So a
 * link that was stuck stays suspect for a while, even if bytes flow again (D4).
 *
 * Normally only the links between two voters are checked: all others have is_probed_seldom. A learner with an
 * urgent_node checks all its links, because any voter may become its leader. */
static void mark_stuck_links(struct peer_hub *hub)
{
        struct peer_link *link;

        TAILQ_FOREACH(link, &hub->links, link)
                if (link->state == LINK_UP && (!link->is_probed_seldom || hub->urgent_node != 0) &&
                    stream_is_stuck(link->stream.fd))
                        link->suspect_until_ms = hub->now + SUSPECT_MS;
}

static bool needs_new_link(struct peer_hub *hub, const struct member *member)
{
        /* A member is "exposed" if its links should be encrypted, but none is. A new link will use TLS. */
        if (member->links_up == 0 || (member->was_exposed && hub_is_exposed(hub, member)))
                return true;
        if (!hub_is_urgent(hub, member))
                return false;
        /* Replace a suspect link. TCP doubles its pauses during a network cut, so after a cut of 3.5 s the old link
         * would stay silent for two more seconds. A new link is up sooner (D4). */
        const struct peer_link *link = hub_link_to(hub, member->node);
        return link && hub->now < link->suspect_until_ms;
}

void hub_dial(struct peer_hub *hub)
{
        if (hub->join_due)
                dial_join(hub);
        mark_stuck_links(hub);
        for (size_t i = 0; i < hub->member_count; i++) {
                struct member *member = &hub->members[i];

                if (member->listed && !member->dialling && member->address[0] && hub->now >= member->redial_at_ms &&
                    needs_new_link(hub, member))
                        dial_member(hub, member);
        }
}

/* members.c - keeps the list of members in the hub, which is the object that owns all links of this node.
 *
 * The node regularly renews the list with peer_hub_members_begin, one peer_hub_member for each member, and
 * peer_hub_members_end. A member that was listed before (was_listed), and is not listed now, was removed from the
 * cluster. Its links are then closed. */
#include <stdio.h>
#include <string.h>

#include "peer/internal.h"

/* The links of a removed node stay up for this time, because it may wait for an answer, such as to its removal. */
#define REMOVED_LINGER_MS 700

/* The search begins at the last match: callers ask for the same member again, or for the next one. */
struct member *hub_find_member(struct peer_hub *hub, uint64_t node)
{
        for (size_t i = 0; i < hub->member_count; i++, hub->found_at++) {
                if (hub->found_at >= hub->member_count)
                        hub->found_at = 0;
                if (hub->members[hub->found_at].node == node)
                        return &hub->members[hub->found_at];
        }
        return NULL;
}

struct member *hub_member_of(const struct peer_link *link)
{
        return link->node ? hub_find_member(link->hub, link->node) : NULL;
}

struct member *hub_find_or_add_member(struct peer_hub *hub, uint64_t node)
{
        struct member *member = hub_find_member(hub, node);

        if (!member && hub->member_count < LIMIT_MEMBERS) {
                member = &hub->members[hub->member_count++];
                *member = (struct member){ .node = node };
        }
        return member;
}

void peer_hub_members_begin(struct peer_hub *hub)
{
        for (size_t i = 0; i < hub->member_count; i++)
                hub->members[i].listed = false;
}

void peer_hub_member(struct peer_hub *hub, uint64_t node, const char *name, const char *address,
                     const struct digest *key)
{
        struct member *member = node == hub->self.node ? NULL : hub_find_or_add_member(hub, node);

        if (!member)
                return;
        member->key = *key;
        member->listed = member->was_listed = true;
        member->removed_ms = 0;
        member->was_exposed = false;
        (void)snprintf(member->name, sizeof(member->name), "%s", name);
        if (strcmp(member->address, address ? address : "") != 0) {
                (void)snprintf(member->address, sizeof(member->address), "%s", address ? address : "");
                dialling_start_afresh(&member->dialling);
        }
}

/* "need" says why this node wants a link to the member. "hint" is an address at which another member has found it. A
 * new hint is dialled next, without the usual pause. */
void peer_hub_advise(struct peer_hub *hub, uint64_t node, enum peer_need need, const char *hint)
{
        struct member *member = hub_find_member(hub, node);

        if (!member)
                return;
        member->need = need;
        dialling_set_hint(&member->dialling, hint ? hint : "");
}

const char *peer_hub_address(const struct peer_hub *hub, uint64_t node)
{
        const struct peer_link *link = hub_link_to((struct peer_hub *)hub, node);

        return link ? link->hello.address : "";
}

const char *peer_hub_host(const struct peer_hub *hub, uint64_t node)
{
        const struct member *member = hub_find_member((struct peer_hub *)hub, node);

        return member ? member->host : "";
}

void peer_hub_set_host(struct peer_hub *hub, uint64_t node, const char *host)
{
        struct member *member = hub_find_or_add_member(hub, node);

        if (member)
                (void)snprintf(member->host, sizeof(member->host), "%s", host);
}

/* Refuses the links of a node for this reason. If "reason" is NULL, the callback handler.judge checks again whether
 * each link comes from a member, and only the links that fail are refused. */
static void refuse_links(struct peer_hub *hub, uint64_t node, const char *reason)
{
        for (struct peer_link *link = TAILQ_FIRST(&hub->links), *next; link; link = next) {

                next = TAILQ_NEXT(link, link);
                if (link->state != LINK_UP || link->node != node)
                        continue;
                const char *why = reason ?: hub->handler.judge(hub->handler.context, &link->hello, &link->proof);
                if (why)
                        hub_refuse(link, why);
        }
}

/* Sets a time for closing each link that is "exposed", which means that it should be encrypted but is not
 * (tls_policy.c), and each link that is not needed (spare.c). */
static void review_links(struct peer_hub *hub)
{
        struct peer_link *link;

        TAILQ_FOREACH(link, &hub->links, link) {
                struct member *member = link->state == LINK_UP ? hub_find_member(hub, link->node) : NULL;

                if (!member)
                        continue;
                member->was_exposed = member->was_exposed || hub_link_rank(link) == RANK_EXPOSED;
                hub_limit_exposure(link);
                hub_review_link(link, member);
        }
}

void peer_hub_members_end(struct peer_hub *hub)
{
        review_links(hub);
        for (size_t i = 0; i < hub->member_count;) {
                struct member *member = &hub->members[i];
                bool is_removed = member->was_listed && !member->listed;

                if (is_removed && member->removed_ms == 0)
                        member->removed_ms = hub->now;
                if (is_removed && hub->now - member->removed_ms >= REMOVED_LINGER_MS)
                        refuse_links(hub, member->node, PEER_REASON_GONE);
                else if (!member->was_listed) /* it has linked before this node knew it as a member */
                        refuse_links(hub, member->node, NULL);

                if (member->listed || member->links_up > 0 || member->dialling.is_running)
                        i++;
                else
                        *member = hub->members[--hub->member_count];
        }
}

bool peer_hub_is_linked(const struct peer_hub *hub, uint64_t node)
{
        const struct member *member = hub_find_member((struct peer_hub *)hub, node);

        return member && member->links_up > 0;
}

enum peer_link_kind peer_hub_link_kind(const struct peer_hub *hub, uint64_t node)
{
        const struct peer_link *link = hub_link_to((struct peer_hub *)hub, node);

        if (!link)
                return PEER_LINK_NONE;
        if (!digest_is_null(&link->proof.key))
                return PEER_LINK_ENCRYPTED;
        return link->proof.is_local ? PEER_LINK_LOCAL : PEER_LINK_PLAIN;
}

const char *peer_hub_version(const struct peer_hub *hub, uint64_t node)
{
        const struct peer_link *link = hub_link_to((struct peer_hub *)hub, node);

        if (!link)
                return NULL;
        return link->program[0] ? link->program : "1.0.0"; /* only 1.0.0 does not send its version */
}

bool peer_hub_is_removed_by(const struct peer_hub *hub, uint64_t node)
{
        const struct member *member = hub_find_member((struct peer_hub *)hub, node);

        return member && member->refusals.has_removed_us;
}

/* refusal.c - sends refusals, acts on those that arrive, and logs each only once. */
#include "peer/refusal.h"

#include <string.h>

#include "base/diag.h"
#include "base/message.h"
#include "peer/internal.h"

/* A node that has just been admitted refuses links as "empty" until it learns of that, which takes less than this. */
#define JOINING_MS 10000

const char *hub_describe_reason(const char *reason)
{
        return strcmp(reason, PEER_REASON_GONE) == 0 ? PEER_WORDS_GONE : reason;
}

/* --- this node refuses --- */

void hub_refuse(struct peer_link *link, const char *reason)
{
        peer_write_refusal(&link->stream.out, reason);
        const bool is_sent = stream_send(&link->stream) >= 0;

        /* A link that was just accepted stays open for a moment. A dialler on this host asks the kernel which user owns
         * this end, before it believes the refusal. The kernel can tell that only while the socket is open. */
        if (is_sent && link->state == LINK_ACCEPTED) {
                link->state = LINK_REFUSED;
                link->give_up_ms = link->hub->now + HANDSHAKE_MS;
        } else {
                hub_close_link(link, reason);
        }
}

void hub_refuse_dialled(struct peer_link *link, const char *reason)
{
        struct member *member = hub_member_of(link);

        if (hub_redial_with_tls(link, reason))
                return;
        if (member && member->refusals.state == REFUSAL_NONE) {
                diag_explained(DIAG_NOTICE, MESSAGE_NOT_LINKED, "not linked to %s at %s: %s", member->name,
                               member->address, hub_describe_reason(reason));
                member->refusals.state = REFUSAL_LOGGED;
        }
        hub_refuse(link, reason);
}

/* --- this node is refused --- */

static void record_refusal(struct member *member, const struct peer_link *link, const char *reason)
{
        const char *address = member->address[0] != '\0' ? member->address : link->host;

        if (member->refusals.state == REFUSAL_NONE)
                diag_explained(DIAG_NOTICE, MESSAGE_NOT_LINKED, "%s at %s refused this node: %s", member->name, address,
                               hub_describe_reason(reason));
        member->refusals.state = link->state == LINK_UP ? REFUSAL_AFTER_UP : REFUSAL_LOGGED;
        member->refusals.has_removed_us = strcmp(reason, PEER_REASON_GONE) == 0;
}

static void tell_daemon(const struct peer_handler *handler, uint64_t node, const char *reason)
{
        if (handler->refused)
                handler->refused(handler->context, node);
        if (strcmp(reason, PEER_REASON_OLD) == 0)
                handler->outdated(handler->context, node);
        if (strcmp(reason, PEER_REASON_GONE) == 0)
                handler->removed(handler->context, node);
}

void hub_on_refusal(struct peer_link *link, const char *reason)
{
        struct member *member = hub_member_of(link);
        const struct peer_hub *hub = link->hub;
        const uint64_t node = link->node;

        if (hub_redial_with_tls(link, reason))
                return;
        if (!member) {
                hub_close_link(link, reason);
                return;
        }

        if (strcmp(reason, PEER_REASON_EMPTY) == 0) {
                if (member->refusals.empty_since_ms == 0)
                        member->refusals.empty_since_ms = hub->now;
                if (hub->now - member->refusals.empty_since_ms < JOINING_MS) {
                        hub_close_link(link, reason);
                        return;
                }
        }

        record_refusal(member, link, reason);
        hub_close_link(link, reason);
        tell_daemon(&hub->handler, node, reason);
}

/* --- the refusals are over --- */

void refusals_note_link_up(struct refusals *refusals, const struct peer_link *link)
{
        const bool may_refuse_again = refusals->state == REFUSAL_AFTER_UP && !link->dialled;

        *refusals = (struct refusals){ .state = may_refuse_again ? REFUSAL_AFTER_UP : REFUSAL_NONE };
}

void hub_forget_refusal(struct peer_link *link)
{
        struct member *member = hub_find_member(link->hub, link->node);

        if (!member || member->refusals.state != REFUSAL_AFTER_UP)
                return;
        member->refusals.state = REFUSAL_NONE;
        diag_info("link to %s is up", member->name); /* this line was held back when the link came up */
}

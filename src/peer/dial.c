/* dial.c - the pauses between attempts, the reasons for a new link, and the connect. */
#include "peer/dial.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/os/random.h"
#include "peer/internal.h"

/* The first pause between two dials. It doubles up to PEER_REDIAL_MS_MAX. Jitter shortens it by up to half. */
#define REDIAL_FIRST_MS 50
/* A link is "stuck" if TCP gets no answer for the bytes that it has sent. It then counts as suspect for this long. By
 * that time, the kernel of the other end has resumed the link, or has ended it. */
#define SUSPECT_MS 6000

static bool is_urgent(const struct peer_hub *hub, const struct member *member)
{
        return member->need == PEER_NEED_VOTERS || member->node == hub->urgent_node;
}

/* --- pauses --- */

void dialling_back_off(struct dialling *dialling, uint64_t now)
{
        if (dialling->backoff_ms == 0)
                dialling->backoff_ms = REDIAL_FIRST_MS;
        else
                dialling->backoff_ms = MIN(dialling->backoff_ms * 2, (uint64_t)PEER_REDIAL_MS_MAX);

        const uint64_t jitter_ms = random_u64() % (dialling->backoff_ms / 2);
        dialling->not_before_ms = now + dialling->backoff_ms - jitter_ms;
}

void dialling_pause_until(struct dialling *dialling, uint64_t time_ms)
{
        dialling->not_before_ms = time_ms;
}

void dialling_start_afresh(struct dialling *dialling)
{
        dialling->not_before_ms = 0;
        dialling->backoff_ms = 0;
}

void dialling_set_hint(struct dialling *dialling, const char *hint)
{
        if (strcmp(dialling->hint, hint) == 0)
                return;
        (void)snprintf(dialling->hint, sizeof(dialling->hint), "%s", hint);
        dialling->is_hint_next = true;
        dialling_start_afresh(dialling);
}

void dialling_note_link_up(struct dialling *dialling, const struct peer_link *link)
{
        dialling->backoff_ms = 0;
        if (link->dialled)
                dialling->is_running = false;
}

void hub_end_attempt(struct peer_hub *hub, struct member *member, bool has_timed_out)
{
        member->dialling.is_running = false;
        /* Such an attempt has waited long enough, so an urgent member is dialled again without a pause. */
        if (has_timed_out && is_urgent(hub, member))
                return;
        dialling_back_off(&member->dialling, hub->now);
}

void peer_hub_set_urgent(struct peer_hub *hub, uint64_t node)
{
        if (node == hub->urgent_node)
                return;
        hub->urgent_node = node;

        struct member *member = hub_find_member(hub, node);
        if (member)
                member->dialling.not_before_ms = 0;
}

/* --- connecting --- */

struct dial_result hub_connect(struct peer_hub *hub, const char *text, const char *fallback_host)
{
        struct address address;
        const char *reason = NULL;
        int fd;

        if (!address_parse(text, 0, &address))
                return (struct dial_result){ .outcome = DIAL_FAILED, .reason = "not an address" };

        int r = stream_connect(&hub->resolver, &address, &fd, &reason);
        const bool lacks_address = r == -EAGAIN || r == -ENXIO || r == -EHOSTUNREACH;
        if (lacks_address && fallback_host[0] != '\0') {
                (void)snprintf(address.host, sizeof(address.host), "%s", fallback_host);
                r = stream_connect(&hub->resolver, &address, &fd, &reason);
        }
        if (r == -EAGAIN)
                return (struct dial_result){ .outcome = DIAL_LOOKS_UP_NAME, .error = EAGAIN };
        if (r < 0)
                return (struct dial_result){ .outcome = DIAL_FAILED, .reason = reason, .error = -r };

        struct peer_link *link = hub_add_link(hub, fd, LINK_CONNECTING); /* takes over the descriptor */
        if (!link)
                return (struct dial_result){ .outcome = DIAL_FAILED, .reason = "no resources" };
        return (struct dial_result){ .outcome = DIAL_STARTED, .link = link };
}

static void dial_member(struct peer_hub *hub, struct member *member)
{
        struct dialling *dialling = &member->dialling;
        const bool by_hint = dialling->is_hint_next && dialling->hint[0] != '\0';
        const char *address = by_hint ? dialling->hint : member->address;
        const struct dial_result result = hub_connect(hub, address, member->host);

        dialling->is_hint_next = !by_hint;
        switch (result.outcome) {
        case DIAL_STARTED:
                result.link->by_hint = by_hint;
                result.link->node = member->node;
                dialling->is_running = true;
                break;
        case DIAL_LOOKS_UP_NAME:
                break;
        case DIAL_FAILED:
                dialling_back_off(dialling, hub->now);
                break;
        }
}

/* --- who is dialled --- */

static bool is_worth_checking(const struct peer_link *link)
{
        if (link->state != LINK_UP)
                return false;
        /* A node that depends on its leader checks all its links, because any voter may become the leader. */
        if (link->hub->urgent_node != 0)
                return true;
        /* Otherwise only links between two voters matter. All others are marked as probed seldom. */
        return !link->is_probed_seldom;
}

/* After a network cut, TCP resumes each direction of a link separately, and this node sees only its own direction. So a
 * link that was stuck stays suspect for a while, even if bytes flow again. */
static void mark_stuck_links(struct peer_hub *hub)
{
        struct peer_link *link;

        TAILQ_FOREACH(link, &hub->links, link)
                if (is_worth_checking(link) && stream_is_stuck(link->stream.fd))
                        link->suspect_until_ms = hub->now + SUSPECT_MS;
}

static bool needs_new_link(struct peer_hub *hub, const struct member *member)
{
        if (member->links_up == 0)
                return true;
        /* A member is "exposed" if its links should be encrypted, but none is. A new link will use TLS. The flag from
         * the last review of the links only saves the search. */
        if (member->was_exposed && hub_is_exposed(hub, member))
                return true;
        if (!is_urgent(hub, member))
                return false;
        /* Replace a suspect link. TCP doubles its pauses during a network cut, so after a cut of 3.5 s the old link
         * would stay silent for two more seconds. A new link is up sooner. */
        const struct peer_link *link = hub_link_to(hub, member->node);
        return link && hub->now < link->suspect_until_ms;
}

static bool may_dial_now(const struct member *member, uint64_t now)
{
        if (member->listing != MEMBER_LISTED || member->address[0] == '\0')
                return false;
        return !member->dialling.is_running && now >= member->dialling.not_before_ms;
}

void hub_dial(struct peer_hub *hub)
{
        hub_dial_join_if_due(hub); /* a node that looks for its cluster also dials a "join address" */
        mark_stuck_links(hub);
        for (size_t i = 0; i < hub->member_count; i++) {
                struct member *member = &hub->members[i];

                if (may_dial_now(member, hub->now) && needs_new_link(hub, member))
                        dial_member(hub, member);
        }
}

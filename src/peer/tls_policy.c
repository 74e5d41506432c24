/* tls_policy.c - chooses between TLS and a plain link, checks the key, and ranks the links to a member. */
#include "peer/tls_policy.h"

#include <errno.h>
#include <string.h>

#include "base/diag.h"
#include "base/message.h"
#include "net/owner.h"
#include "net/tls.h"
#include "peer/internal.h"

/* Once an encrypted link is up, the plain one is closed after this time. By then, both ends send on the new link. */
#define REPLACED_LIFETIME_MS 1000
/* A plain link to a member whose key is known is closed after this time, even if no encrypted one is up. */
#define EXPOSED_LIFETIME_MS 30000
/* A member that is just stopping may hang up during a handshake. So a warning needs this many hang-ups. */
#define HANGUPS_FOR_WARNING 3
/* The time between two warnings about one member. */
#define WARN_AGAIN_MS 60000

#define REASON_NO_TLS                                                     \
        "it does not answer with TLS: another program has this address, " \
        "or something between the two hosts removes the encryption"

/* --- dialled links --- */

/* Returns the first bytes of the hash of the key that the other end must have. The size is 0 if any key will do. */
static struct peer_pin expected_key(const struct peer_link *link)
{
        const struct member *member = hub_member_of(link);
        struct peer_pin pin = { .size = 0 };

        if (link->for_join)
                return link->hub->join.pin;
        if (member && !digest_is_null(&member->key)) {
                memcpy(pin.bytes, member->key.bytes, sizeof(pin.bytes));
                pin.size = sizeof(pin.bytes);
        }
        return pin;
}

static bool must_encrypt(const struct peer_link *link, bool is_local)
{
        if (is_local && !link->hub->encrypts_all)
                return false;
        return link->hub->key && expected_key(link).size > 0;
}

/* If the other end has refused a plain link, hub_redial_with_tls has requested TLS for the next attempt. This returns
 * true in that case, and clears the request. So if that attempt fails, the one after it is plain again. */
static bool take_tls_request(struct peer_link *link)
{
        struct member *member = hub_member_of(link);

        if (link->for_join)
                return join_dial_take_tls_request(&link->hub->join);
        if (!member)
                return false;

        const bool wants_tls = member->tls.is_requested;
        member->tls.is_requested = false;
        return wants_tls;
}

void hub_start_talking(struct peer_link *link)
{
        uid_t uid;
        /* OWNER_GONE counts as local: it means here that the other end has not accepted the connection yet. */
        bool is_local = owner_of_peer(link->stream.fd, &uid) != OWNER_REMOTE;

        const bool is_tls_requested = take_tls_request(link);
        if (is_tls_requested || must_encrypt(link, is_local)) {
                link->state = LINK_SECURING;
                stream_encrypt(&link->stream, tls_new(link->hub->key, /* dials= */ true));
        } else {
                hub_send_hello(link);
        }
}

static void warn_and_close(struct peer_link *link, const char *reason)
{
        struct member *member = hub_member_of(link);

        if (member && link->hub->now >= member->tls.warn_again_at_ms) {
                diag_explained(DIAG_WARNING, MESSAGE_NOT_LINKED, "not linked to %s at %s: %s", member->name,
                               member->address, reason);
                member->tls.warn_again_at_ms = link->hub->now + WARN_AGAIN_MS;
        }
        hub_close_link(link, reason);
}

bool hub_greet_if_key_fits(struct peer_link *link)
{
        struct peer_pin pin = expected_key(link);

        if (!tls_peer(link->stream.tls, &link->proof.key))
                return true; /* the handshake is not over yet */
        if (memcmp(pin.bytes, link->proof.key.bytes, pin.size) != 0) {
                /* The member may have lost its disk, and its key with it. Finish the handshake, from which it learns
                 * that its cluster is alive (hub_on_early_close). */
                if (link->node != 0)
                        (void)stream_send(&link->stream);
                warn_and_close(link, PEER_REASON_OTHER_KEY);
                return false;
        }
        hub_send_hello(link);
        return true;
}

void hub_handshake_failed(struct peer_link *link, int error)
{
        struct member *member = hub_member_of(link);
        const bool has_sent_garbage = error == -EPROTO;

        if (!member || has_sent_garbage) {
                warn_and_close(link, REASON_NO_TLS);
                return;
        }

        member->tls.hangups++;
        if (member->tls.hangups >= HANGUPS_FOR_WARNING)
                warn_and_close(link, REASON_NO_TLS);
        else
                hub_close_link(link, /* reason= */ NULL);
}

void member_tls_note_link_up(struct member_tls *tls)
{
        tls->hangups = 0;
}

/* A member that dials this node and finds an unexpected key finishes the handshake, and then hangs up. If this node is
 * in no cluster, it learns from this that a cluster still has a member at its address. */
void hub_on_early_close(const struct peer_link *link)
{
        const struct peer_hub *hub = link->hub;
        bool is_in_cluster = hub->self.node != 0;
        struct digest key;

        if (!is_in_cluster && link->stream.tls && tls_peer(link->stream.tls, &key))
                hub->handler.met_cluster(hub->handler.context, NULL, link->host);
}

bool hub_lacks_proof(const struct peer_link *link)
{
        return link->dialled && !link->stream.tls && must_encrypt(link, link->proof.is_local);
}

static bool can_tls_help(const struct peer_link *link, const char *reason)
{
        const bool was_dialled_plain = link->dialled && !link->stream.tls;

        return was_dialled_plain && link->hub->key && strcmp(reason, PEER_REASON_PLAIN) == 0;
}

bool hub_redial_with_tls(struct peer_link *link, const char *reason)
{
        struct peer_hub *hub = link->hub;
        struct member *member = hub_member_of(link);

        if (!can_tls_help(link, reason))
                return false;

        if (hub->join.link == link) {
                join_dial_retry_with_tls(&hub->join);
                hub_close_link(link, /* reason= */ NULL);
                return true;
        }
        if (member) {
                hub_close_link(link, /* reason= */ NULL);
                member->tls.is_requested = true;
                dialling_pause_until(&member->dialling, hub->now); /* ends the pause that the closing has begun */
                return true;
        }
        return false;
}

/* --- links that are up --- */

enum link_rank hub_link_rank(const struct peer_link *link)
{
        const struct peer_hub *hub = link->hub;
        const struct member *member = hub_member_of(link);
        bool is_encrypted = !digest_is_null(&link->proof.key);

        /* Without both keys, no better link is possible, so a plain one is tolerated. */
        if (!hub->key || !member || digest_is_null(&member->key))
                return is_encrypted ? RANK_ENCRYPTED : RANK_TOLERATED;
        if (digest_equal(&link->proof.key, &member->key))
                return RANK_ENCRYPTED;
        return link->proof.is_local && !hub->encrypts_all ? RANK_TOLERATED : RANK_EXPOSED;
}

bool hub_is_exposed(struct peer_hub *hub, const struct member *member)
{
        const struct peer_link *link = hub_link_to(hub, member->node);

        return link && hub_link_rank(link) == RANK_EXPOSED;
}

void hub_limit_exposure(struct peer_link *link)
{
        if (link->state != LINK_UP || hub_link_rank(link) != RANK_EXPOSED)
                return;
        const struct peer_link *best = hub_link_to(link->hub, link->node);
        bool is_replaced = best && hub_link_rank(best) != RANK_EXPOSED;
        uint64_t lifetime_ms = is_replaced ? REPLACED_LIFETIME_MS : EXPOSED_LIFETIME_MS;

        link->give_up_ms = MIN(link->give_up_ms, link->hub->now + lifetime_ms);
}

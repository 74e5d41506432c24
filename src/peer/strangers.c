/* strangers.c - decides which strangers may stay. */
#include "peer/strangers.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "peer/internal.h"

/* Strangers must not use up the descriptors. */
#define STRANGERS_MAX 64
/* This many of these places are reserved for the addresses of members. */
#define RESERVED_MAX 16
#define STRANGERS_OF_ADDRESS_MAX 8
/* A healthy node greets in less time, also over a slow network. A stranger that takes longer gives way to a new one. */
#define PATIENCE_MS 1000
#define IPV6_NETWORK_BYTES 8

/* --- where a connection comes from --- */

/* Parses a numeric address. An IPv4 address is mapped to IPv6. */
static bool parse_host(const char *text, struct in6_addr *ret_address)
{
        char mapped[sizeof("::ffff:") + INET_ADDRSTRLEN];

        if (strchr(text, ':'))
                return inet_pton(AF_INET6, text, ret_address) == 1;
        (void)snprintf(mapped, sizeof(mapped), "::ffff:%.*s", INET_ADDRSTRLEN - 1, text);
        return inet_pton(AF_INET6, mapped, ret_address) == 1;
}

static bool is_host(const char *text, const struct in6_addr *address)
{
        struct in6_addr other;

        return parse_host(text, &other) && IN6_ARE_ADDR_EQUAL(&other, address);
}

/* Both count: the host to which a member's last link led, and its recorded address. */
static bool is_address_of_member(const struct peer_hub *hub, const struct in6_addr *address)
{
        for (size_t i = 0; i < hub->member_count; i++) {
                const struct member *member = &hub->members[i];
                struct address recorded;

                if (is_host(member->host, address))
                        return true;
                if (address_parse(member->address, 0, &recorded) && is_host(recorded.host, address))
                        return true;
        }
        return false;
}

struct stranger hub_describe_stranger(const struct peer_link *link)
{
        struct stranger stranger = { .origin = ORIGIN_UNKNOWN, .accepted_at = link->hub->now };

        (void)parse_host(link->host, &stranger.address);
        if (link->proof.is_local && !link->user_refusal)
                stranger.origin = ORIGIN_TRUSTED_USER;
        else if (!link->proof.is_local && is_address_of_member(link->hub, &stranger.address))
                stranger.origin = ORIGIN_MEMBER_ADDRESS;
        return stranger;
}

/* --- the limits --- */

struct limit {
        /* Says whether "other" counts against the arriving stranger. Only those that count can be pushed out by it. */
        bool (*counts)(const struct stranger *arriving, const struct stranger *other);
        size_t places;
        uint64_t patience_ms; /* for this long, a stranger cannot be pushed out */
};

static bool has_same_origin(const struct stranger *arriving, const struct stranger *other)
{
        return other->origin == arriving->origin;
}

static bool is_untrusted(_unused_ const struct stranger *arriving, const struct stranger *other)
{
        return other->origin != ORIGIN_TRUSTED_USER;
}

static bool is_from_same_host(const struct stranger *arriving, const struct stranger *other)
{
        const bool involves_member =
                arriving->origin == ORIGIN_MEMBER_ADDRESS || other->origin == ORIGIN_MEMBER_ADDRESS;

        if (other->origin == ORIGIN_TRUSTED_USER)
                return false;
        /* One host usually has a whole IPv6 network, so only the network counts. But a member often shares its network
         * with other hosts, so its address is compared in full. */
        if (involves_member || IN6_IS_ADDR_V4MAPPED(&arriving->address))
                return IN6_ARE_ADDR_EQUAL(&arriving->address, &other->address);
        return memcmp(&arriving->address, &other->address, IPV6_NETWORK_BYTES) == 0;
}

/* Nodes of this host have places of their own. They greet at once, so they need no patience. */
static const struct limit for_trusted_users = {
        .counts = has_same_origin,
        .places = STRANGERS_MAX,
        .patience_ms = 0,
};

static const struct limit for_one_host = {
        .counts = is_from_same_host,
        .places = STRANGERS_OF_ADDRESS_MAX,
        .patience_ms = PATIENCE_MS,
};

static const struct limit for_member_addresses = {
        .counts = is_untrusted,
        .places = STRANGERS_MAX,
        .patience_ms = PATIENCE_MS,
};

/* These never push out a connection from a member's address. */
static const struct limit for_unknown_addresses = {
        .counts = has_same_origin,
        .places = STRANGERS_MAX - RESERVED_MAX,
        .patience_ms = PATIENCE_MS,
};

/* --- making room --- */

static bool is_stranger(const struct peer_link *link)
{
        return !link->dialled && link->state != LINK_UP;
}

static bool lacks_hello(const struct peer_link *link)
{
        return link->state == LINK_ACCEPTED || link->state == LINK_REFUSED;
}

static bool may_be_pushed_out(const struct peer_link *link, const struct limit *limit)
{
        return link->state == LINK_REFUSED || link->hub->now - link->stranger.accepted_at >= limit->patience_ms;
}

/* Returns true if the new link gets a place within this limit. */
static bool make_room(const struct peer_link *link, const struct limit *limit)
{
        struct peer_link *other, *victim = NULL;
        size_t count = 0;

        TAILQ_FOREACH(other, &link->hub->links, link) {
                if (other == link || !is_stranger(other) || !limit->counts(&link->stranger, &other->stranger))
                        continue;
                count++;
                if (!may_be_pushed_out(other, limit))
                        continue;
                /* Choose the oldest that lacks a hello, or else the oldest of all. */
                if (!victim || (lacks_hello(other) && !lacks_hello(victim)))
                        victim = other;
        }

        if (count < limit->places)
                return true;
        if (!victim)
                return false;
        hub_close_link(victim, "too many strangers");
        return true;
}

bool hub_make_room_for_stranger(const struct peer_link *link)
{
        if (link->stranger.origin == ORIGIN_TRUSTED_USER)
                return make_room(link, &for_trusted_users);

        if (!make_room(link, &for_one_host))
                return false;
        if (link->stranger.origin == ORIGIN_MEMBER_ADDRESS)
                return make_room(link, &for_member_addresses);
        return make_room(link, &for_unknown_addresses);
}

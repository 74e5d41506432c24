/* strangers.c - limits the "strangers": accepted connections that have not yet proved to be members.
 *
 * Anyone who reaches the port can flood it with connections and TLS handshakes, but a member must still get in. So
 * there is a fixed number of places for strangers, and a new one can push out a slow one. Each iteration of the event
 * loop also accepts only a few connections and TLS handshakes. hub_begin_iteration renews these two budgets. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#include "base/diag.h"
#include "net/tls.h"
#include "peer/internal.h"

/* Strangers must not use up the descriptors. */
#define STRANGERS_MAX 64
/* This many of these places are reserved for the addresses of members. */
#define RESERVED_MAX 16
#define STRANGERS_OF_ADDRESS_MAX 8
/* A healthy node greets in less time, also over a slow network. A stranger that takes longer gives way to a new one. */
#define PATIENCE_MS 1000
/* A TLS handshake takes 0.5 ms. Further handshakes wait for the next iteration of the event loop. */
#define HANDSHAKES_PER_ITERATION 8
/* The most that a stranger may send until its hello is complete. The handshake and the hello need less than 3 KiB. */
#define EARLY_BYTES_MAX 16384
/* An iteration ends only when no socket is ready. Without this limit, the node would never answer its clients during a
 * flood. Accepting this many takes about 3 ms, and an answer to a client takes about four iterations. */
#define ACCEPTS_PER_ITERATION 32
/* The pause in accepting when descriptors have run out. */
#define ACCEPT_PAUSE_MS 1000
/* The interval between two messages about too many connections. A flood must not hide other lines. */
#define CROWDED_NOTICE_MS 60000
/* Strangers can connect at any rate, so messages about them are limited. */
#define COMPLAINTS_PER_MINUTE 10
#define MINUTE_MS 60000

void peer_hub_complain(struct peer_hub *hub, const char *format, ...)
{
        char text[sizeof(hub->complaint)];
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(text, sizeof(text), format, arguments);
        va_end(arguments);
        if (hub->now - hub->complaints_since_ms >= MINUTE_MS) {
                hub->complaints_since_ms = hub->now;
                hub->complaints = 0;
        } else if (strcmp(text, hub->complaint) == 0) {
                return;
        }
        (void)snprintf(hub->complaint, sizeof(hub->complaint), "%s", text);
        hub->complaints++;
        if (hub->complaints <= COMPLAINTS_PER_MINUTE)
                diag_notice("%s", text);
        if (hub->complaints == COMPLAINTS_PER_MINUTE)
                diag_notice("further lines about strangers are not logged in this minute");
}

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

static bool is_from_member(const struct peer_link *link)
{
        const struct peer_hub *hub = link->hub;

        for (size_t i = 0; i < hub->member_count; i++) {
                struct address address;

                if (is_host(hub->members[i].host, &link->from) ||
                    (address_parse(hub->members[i].address, 0, &address) && is_host(address.host, &link->from)))
                        return true;
        }
        return false;
}

/* --- who may stay --- */

static bool is_stranger(const struct peer_link *link)
{
        return !link->dialled && link->state != LINK_UP;
}

/* True if the kernel says that root or this node's user has connected, from this host. */
static bool is_trusted_local(const struct peer_link *link)
{
        return link->proof.is_local && !link->user_refusal;
}

static bool are_both_trusted_local(const struct peer_link *link, const struct peer_link *other)
{
        return is_trusted_local(link) && is_trusted_local(other);
}

/* One host usually has a whole IPv6 network, so only the first 64 bits count. But a member often shares its network
 * with other hosts, so its address is compared in full. */
static bool have_same_source(const struct peer_link *link, const struct peer_link *other)
{
        bool compares_all_bits = link->from_member || other->from_member || IN6_IS_ADDR_V4MAPPED(&link->from);

        return !is_trusted_local(other) &&
               memcmp(&link->from, &other->from, compares_all_bits ? sizeof(link->from) : sizeof(link->from) / 2) == 0;
}

/* Only a connection from a member's address may displace another such connection. */
static bool compete_for_place(const struct peer_link *link, const struct peer_link *other)
{
        return !is_trusted_local(other) && (link->from_member || !other->from_member);
}

static bool lacks_hello(const struct peer_link *link)
{
        return link->state == LINK_ACCEPTED || link->state == LINK_REFUSED;
}

/* Returns true if the group has a place for the new link. If it has "max" strangers already, this closes the oldest
 * that lacks a hello, or else the oldest of all. A stranger is safe for patience_ms, unless it was refused. */
static bool make_room_among(struct peer_link *link,
                            bool (*is_in_group)(const struct peer_link *link, const struct peer_link *other),
                            size_t max, uint64_t patience_ms)
{
        struct peer_link *other, *victim = NULL;
        size_t count = 0;

        TAILQ_FOREACH(other, &link->hub->links, link) {
                if (other == link || !is_stranger(other) || !is_in_group(link, other))
                        continue;
                count++;
                if (other->state != LINK_REFUSED && link->hub->now - other->since_ms < patience_ms)
                        continue;
                if (!victim || (lacks_hello(other) && !lacks_hello(victim)))
                        victim = other;
        }
        if (count < max)
                return true;
        if (victim)
                hub_close_link(victim, "too many strangers");
        return victim != NULL;
}

static bool make_room_for(struct peer_link *link)
{
        if (is_trusted_local(link))
                return make_room_among(link, are_both_trusted_local, STRANGERS_MAX, 0); /* these greet at once */
        return make_room_among(link, have_same_source, STRANGERS_OF_ADDRESS_MAX, PATIENCE_MS) &&
               make_room_among(link, compete_for_place,
                               link->from_member ? STRANGERS_MAX : STRANGERS_MAX - RESERVED_MAX, PATIENCE_MS);
}

/* --- accepting --- */

static void listen_for(struct peer_hub *hub, uint32_t events)
{
        for (size_t i = 0; i < hub->sockets.count; i++)
                loop_io_set_events(hub->listeners[i], events);
}

static void accept_stranger(struct peer_hub *hub, int fd)
{
        struct peer_link *link = hub_add_link(hub, fd, LINK_ACCEPTED);

        if (!link)
                return;
        link->since_ms = hub->now;
        link->give_up_ms = hub->now + LIMIT_HELLO_MS;
        link->user_refusal = hub_identify_user(link);
        (void)parse_host(link->host, &link->from);
        link->from_member = !link->proof.is_local && is_from_member(link);
        if (make_room_for(link))
                return;
        if (hub->now >= hub->crowded_notice_at_ms) {
                diag_notice(
                        "closed a connection from %s, and will close further ones: "
                        "too many have not proved to be a node",
                        link->host[0] ? link->host : "somebody");
                hub->crowded_notice_at_ms = hub->now + CROWDED_NOTICE_MS;
        }
        hub_close_link(link, NULL);
}

static void on_accept(void *context, _unused_ uint32_t events)
{
        const struct listener *listener = context;
        struct peer_hub *hub = listener->hub;

        while (hub->accepts_left > 0) {
                int fd = listen_accept(listener->fd);

                if (fd == -EMFILE || fd == -ENFILE || fd == -ENOBUFS || fd == -ENOMEM) {
                        /* The socket stays readable, so the loop would spin without a pause. */
                        listen_for(hub, 0);
                        hub->accept_again_at_ms = hub->now + ACCEPT_PAUSE_MS;
                        peer_hub_complain(hub,
                                          "cannot accept another node: %s: raise LimitNOFILE, or the system's limits",
                                          strerror(-fd));
                }
                if (fd < 0)
                        return;
                accept_stranger(hub, fd);
                hub->accepts_left--;
        }
        listen_for(hub, 0);
        /* The budget is used up, and more connections may wait. Ask the node to begin its next iteration soon. */
        hub->handler.crowded(hub->handler.context);
}

int hub_listen(struct peer_hub *hub)
{
        for (size_t i = 0; i < hub->sockets.count; i++) {
                hub->listener_contexts[i] = (struct listener){ .hub = hub, .fd = hub->sockets.fds[i] };
                int r = loop_add_io(hub->loop, hub->sockets.fds[i], EPOLLIN, on_accept, &hub->listener_contexts[i],
                                    &hub->listeners[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}

void hub_listen_again(struct peer_hub *hub)
{
        if (hub->accept_again_at_ms == 0 || hub->now < hub->accept_again_at_ms)
                return;
        hub->accept_again_at_ms = 0;
        listen_for(hub, EPOLLIN);
}

/* --- the first bytes --- */

/* The second byte of a plain hello is 0 or 1, because its length is below 512. That of a TLS hello is 3. */
static bool begins_with_tls(const struct peer_link *link)
{
        size_t size;
        const uint8_t *data = stream_unread(&link->stream, &size);

        return link->hub->key && !link->stream.tls && size >= 2 && data[1] == 3;
}

static void begin_or_delay_tls(struct peer_link *link)
{
        link->tls_is_delayed = link->hub->handshakes_left == 0;
        if (link->tls_is_delayed)
                return;
        link->hub->handshakes_left--;
        stream_encrypt(&link->stream, tls_new(link->hub->key, false));
}

int hub_receive_before_hello(struct peer_link *link)
{
        int pending_bytes = 0, r;

        (void)ioctl(link->stream.fd, FIONREAD, &pending_bytes);
        link->early_bytes += (size_t)pending_bytes;
        if (link->early_bytes > EARLY_BYTES_MAX)
                return -EMSGSIZE;
        r = stream_receive(&link->stream, EARLY_BYTES_MAX);
        if (r > 0 && begins_with_tls(link))
                begin_or_delay_tls(link);
        return r > 0 && link->tls_is_delayed ? -EAGAIN : r;
}

void hub_begin_iteration(struct peer_hub *hub)
{
        struct peer_link *link;

        if (hub->accepts_left == 0 && hub->accept_again_at_ms == 0)
                listen_for(hub, EPOLLIN);
        hub->accepts_left = ACCEPTS_PER_ITERATION;
        hub->handshakes_left = HANDSHAKES_PER_ITERATION;
        TAILQ_FOREACH(link, &hub->links, link) {
                if (!link->tls_is_delayed)
                        continue;
                begin_or_delay_tls(link);
                hub_update_events(link);
        }
}

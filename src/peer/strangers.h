/* strangers.h - limits the "strangers": accepted connections that have not yet proved to be members.
 *
 * Anyone who reaches the port for nodes can flood it with connections, but a member must still get in. So there is a
 * fixed number of places for strangers. When they are taken, a new stranger pushes out a slow one, or is closed.
 *
 * Each connection is a struct peer_link in the list link->hub->links, in which strangers stand in the order of their
 * arrival. A node's first message is its "hello". Its link reaches the state LINK_UP when it has proved who it is. */
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

struct peer_link;

enum stranger_origin {
        ORIGIN_UNKNOWN,
        ORIGIN_MEMBER_ADDRESS, /* a member on another host has this IP address */
        ORIGIN_TRUSTED_USER,   /* the kernel says that root or this node's user has connected, from this host */
};

/* What is known about a connection when it is accepted. It is kept in link->stranger, and never changes. */
struct stranger {
        enum stranger_origin origin;
        struct in6_addr address; /* an IPv4 address is mapped to IPv6; all zero for a Unix socket */
        uint64_t accepted_at;    /* in milliseconds */
};

/* Describes a link that was just accepted, and whose user has been checked. */
struct stranger hub_describe_stranger(const struct peer_link *link);
/* Finds a place for the new link, and may close and free other strangers for that. If it returns false, there is no
 * place, and the caller must close the new link. */
bool hub_make_room_for_stranger(const struct peer_link *link);

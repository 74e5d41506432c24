/* resolver.h - the addresses of host names, without waiting for a name server.
 *
 * Each lookup has a thread, because getaddrinfo(3) waits 10 s and more for a name server that does not answer. Until a
 * new lookup succeeds, the addresses of the last one count. For example, these are calls of resolver_find():
 *
 *     at 0 ms    begins a lookup, and returns -EAGAIN
 *     at 50 ms   takes the result of that lookup, and returns it
 *     at 5 s     returns the same result, and begins a lookup to refresh it */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "base/parse.h"

/* The most addresses of one name that are tried. */
#define RESOLVED_MAX 8

struct resolved {
        size_t count;
        struct sockaddr_storage items[RESOLVED_MAX]; /* with the port */
};

/* Starts as zeros. One thread uses it. */
struct resolver {
        TAILQ_HEAD(resolver_names, resolver_name) names;
        size_t count;
};

/* Takes a TCP address, which is a host and a port. Returns 0 and its addresses, or -EAGAIN if none are known yet, so
 * that the caller should ask again soon. If there are none, it returns -ENXIO and a static text in *ret_problem. */
int resolver_find(struct resolver *resolver, const struct address *address, struct resolved *ret_found,
                  const char **ret_problem);
/* Looks a name up that has no known address, so that it is known when a name server no longer answers. */
void resolver_prepare(struct resolver *resolver, const struct address *address);
/* Returns the size of the address, for connect(2). */
socklen_t resolved_size(const struct sockaddr_storage *item);
/* Frees all names. A lookup that is under way ends by itself. */
void resolver_done(struct resolver *resolver);

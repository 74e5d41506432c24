/* resolver.h - the addresses of host names, without waiting for a name server.
 *
 * Each lookup has a thread, because getaddrinfo(3) waits 10 s and more for a name server that does not answer. Until a
 * new lookup succeeds, the addresses of the last one count. */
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

/* 0: it found addresses. -EAGAIN: none are known yet, ask again soon. -ENXIO: there are none, and *ret_problem
 * says why. address: of kind TCP. */
int resolver_find(struct resolver *resolver, const struct address *address, struct resolved *ret_found,
                  const char **ret_problem);
/* Looks a name up that has no known address, so that it is known when a name server no longer answers. */
void resolver_prepare(struct resolver *resolver, const struct address *address);
socklen_t resolved_size(const struct sockaddr_storage *item);
/* A lookup that is under way ends by itself. */
void resolver_done(struct resolver *resolver);

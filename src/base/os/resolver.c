#include "base/os/resolver.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/clock.h"

/* A result is fresh for this time. After that, the next question begins another lookup. */
#define FRESH_MS 1000
/* Enough for all members or servers. Beyond it, the least recently used name is forgotten. */
#define NAMES_MAX 512

/* Shared with its thread. Whoever is done with it last frees it. */
struct lookup {
        atomic_bool was_released; /* by the thread when it has finished, or by the resolver when it gives up */
        struct address address;
        struct resolved found;
        int error; /* of getaddrinfo(3) */
};

struct resolver_name {
        TAILQ_ENTRY(resolver_name) link; /* the most recently used comes first */
        struct address address;
        struct resolved known; /* by the last lookup that found something */
        struct lookup *lookup; /* under way; NULL: none */
        int error;             /* of the last lookup */
        uint64_t ended_ms;     /* 0: none has ended */
};

socklen_t resolved_size(const struct sockaddr_storage *item)
{
        return item->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

static int look_up(const struct address *address, int flags, struct resolved *ret_found)
{
        const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags };
        struct addrinfo *list = NULL;
        char service[8];

        (void)snprintf(service, sizeof(service), "%u", (unsigned)address->port);
        const int r = getaddrinfo(address->host, service, &hints, &list);
        if (r != 0)
                return r;
        *ret_found = (struct resolved){ 0 };
        for (const struct addrinfo *item = list; item && ret_found->count < RESOLVED_MAX; item = item->ai_next)
                if (item->ai_family == AF_INET || item->ai_family == AF_INET6)
                        memcpy(&ret_found->items[ret_found->count++], item->ai_addr, item->ai_addrlen);
        freeaddrinfo(list);
        return ret_found->count > 0 ? 0 : EAI_NONAME;
}

static void release_lookup(struct lookup *lookup)
{
        if (atomic_exchange(&lookup->was_released, true))
                free(lookup);
}

static void *run_lookup(void *context)
{
        struct lookup *lookup = context;

        lookup->error = look_up(&lookup->address, 0, &lookup->found);
        release_lookup(lookup);
        return NULL;
}

/* The thread takes no signals: they are for the program that uses this. */
static int start_thread(struct lookup *lookup)
{
        pthread_attr_t attributes;
        sigset_t all, before;
        pthread_t thread;
        int r = pthread_attr_init(&attributes);

        if (r != 0)
                return r;
        (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        r = pthread_create(&thread, &attributes, run_lookup, lookup);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        (void)pthread_attr_destroy(&attributes);
        return r;
}

static void begin_lookup(struct resolver_name *name, uint64_t now)
{
        struct lookup *lookup = calloc(1, sizeof(*lookup));

        if (lookup)
                lookup->address = name->address;
        if (lookup && start_thread(lookup) == 0) {
                name->lookup = lookup;
                return;
        }
        free(lookup);
        name->error = EAI_MEMORY;
        name->ended_ms = now;
}

static void take_result(struct resolver_name *name, uint64_t now)
{
        if (!name->lookup || !atomic_load(&name->lookup->was_released))
                return;
        name->error = name->lookup->error;
        name->ended_ms = now;
        if (name->error == 0)
                name->known = name->lookup->found;
        release_lookup(TAKE_POINTER(name->lookup));
}

static void forget_name(struct resolver *resolver, struct resolver_name *name)
{
        TAILQ_REMOVE(&resolver->names, name, link);
        resolver->count--;
        if (name->lookup)
                release_lookup(name->lookup);
        free(name);
}

static struct resolver_name *find_or_add_name(struct resolver *resolver, const struct address *address)
{
        struct resolver_name *name;

        if (resolver->count == 0)
                TAILQ_INIT(&resolver->names);
        TAILQ_FOREACH(name, &resolver->names, link)
                if (name->address.port == address->port && strcmp(name->address.host, address->host) == 0)
                        break;
        if (name) {
                TAILQ_REMOVE(&resolver->names, name, link);
        } else {
                if (resolver->count == NAMES_MAX)
                        forget_name(resolver, TAILQ_LAST(&resolver->names, resolver_names));
                name = calloc(1, sizeof(*name));
                if (!name)
                        return NULL;
                name->address = *address;
                resolver->count++;
        }
        TAILQ_INSERT_HEAD(&resolver->names, name, link);
        return name;
}

int resolver_find(struct resolver *resolver, const struct address *address, struct resolved *ret_found,
                  const char **ret_problem)
{
        uint64_t now = clock_monotonic_ms();

        if (look_up(address, AI_NUMERICHOST, ret_found) == 0)
                return 0;
        struct resolver_name *name = find_or_add_name(resolver, address);
        if (!name) {
                *ret_problem = gai_strerror(EAI_MEMORY);
                return -ENXIO;
        }
        take_result(name, now);
        if (!name->lookup && (name->ended_ms == 0 || now - name->ended_ms >= FRESH_MS))
                begin_lookup(name, now);
        if (name->known.count > 0) {
                *ret_found = name->known;
                return 0;
        }
        if (name->lookup)
                return -EAGAIN;
        *ret_problem = gai_strerror(name->error);
        return -ENXIO;
}

void resolver_prepare(struct resolver *resolver, const struct address *address)
{
        uint64_t now = clock_monotonic_ms();
        struct resolver_name *name = address_is_numeric(address) ? NULL : find_or_add_name(resolver, address);

        if (!name)
                return;
        take_result(name, now);
        if (name->known.count == 0 && !name->lookup)
                begin_lookup(name, now);
}

void resolver_done(struct resolver *resolver)
{
        while (resolver->count > 0)
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it loses track of queue(3) */
                forget_name(resolver, TAILQ_FIRST(&resolver->names));
}

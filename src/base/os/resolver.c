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

/* One call of getaddrinfo(3) in a thread. */
struct lookup {
        /* It begins with two owners, the thread and the resolver. The last one to let go frees it. */
        atomic_int owners;
        struct address address;
        /* The resolver reads these two only after the thread has let go. */
        struct resolved found;
        int error; /* 0, or an EAI_ code */
};

/* What the resolver remembers of one host and port. */
struct resolver_name {
        TAILQ_ENTRY(resolver_name) link; /* the most recently used comes first */
        struct address address;
        struct resolved known;   /* the result of the last lookup that has succeeded */
        struct lookup *lookup;   /* NULL unless one is under way */
        int error;               /* of the last lookup that has ended */
        uint64_t fresh_until_ms; /* resolver_find() begins no lookup before this time */
};

socklen_t resolved_size(const struct sockaddr_storage *item)
{
        return item->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* --- one lookup --- */

/* Returns 0 or an EAI_ code. It waits for a name server, unless the flags have AI_NUMERICHOST. */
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
        const int owners_before = atomic_fetch_sub(&lookup->owners, 1);

        if (owners_before == 1)
                free(lookup);
}

static void *run_lookup(void *context)
{
        struct lookup *lookup = context;

        lookup->error = look_up(&lookup->address, /* flags= */ 0, &lookup->found);
        release_lookup(lookup);
        return NULL;
}

/* Returns 0 or a positive errno. The thread blocks all signals, because they are meant for the main program. */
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

/* Returns NULL if memory or threads run out. */
static struct lookup *new_lookup(const struct address *address)
{
        struct lookup *lookup = calloc(1, sizeof(*lookup));

        if (!lookup)
                return NULL;
        atomic_init(&lookup->owners, 2);
        lookup->address = *address;
        if (start_thread(lookup) != 0) {
                free(lookup);
                return NULL;
        }
        return lookup;
}

static bool has_thread_finished(struct lookup *lookup)
{
        return atomic_load(&lookup->owners) == 1;
}

/* --- the names --- */

static void record_outcome(struct resolver_name *name, int error, uint64_t now_ms)
{
        name->error = error;
        name->fresh_until_ms = now_ms + FRESH_MS;
}

static void begin_lookup(struct resolver_name *name, uint64_t now_ms)
{
        name->lookup = new_lookup(&name->address);
        if (!name->lookup)
                record_outcome(name, EAI_MEMORY, now_ms);
}

static void take_result(struct resolver_name *name, uint64_t now_ms)
{
        if (!name->lookup || !has_thread_finished(name->lookup))
                return;
        record_outcome(name, name->lookup->error, now_ms);
        if (name->error == 0)
                name->known = name->lookup->found;
        release_lookup(name->lookup);
        name->lookup = NULL;
}

static void forget_name(struct resolver *resolver, struct resolver_name *name)
{
        TAILQ_REMOVE(&resolver->names, name, link);
        resolver->count--;
        if (name->lookup)
                release_lookup(name->lookup);
        free(name);
}

static struct resolver_name *find_name(const struct resolver *resolver, const struct address *address)
{
        struct resolver_name *name;

        TAILQ_FOREACH(name, &resolver->names, link)
                if (name->address.port == address->port && strcmp(name->address.host, address->host) == 0)
                        return name;
        return NULL;
}

static struct resolver_name *add_name(struct resolver *resolver, const struct address *address)
{
        if (resolver->count == 0)
                TAILQ_INIT(&resolver->names); /* a new resolver is all zero */
        if (resolver->count == NAMES_MAX)
                forget_name(resolver, TAILQ_LAST(&resolver->names, resolver_names));

        struct resolver_name *name = calloc(1, sizeof(*name));

        if (!name)
                return NULL;
        name->address = *address;
        TAILQ_INSERT_HEAD(&resolver->names, name, link);
        resolver->count++;
        return name;
}

/* Moves the name to the front of the list, or adds it there. Returns NULL if memory runs out. */
static struct resolver_name *use_name(struct resolver *resolver, const struct address *address)
{
        struct resolver_name *name = find_name(resolver, address);

        if (!name)
                return add_name(resolver, address);
        TAILQ_REMOVE(&resolver->names, name, link);
        TAILQ_INSERT_HEAD(&resolver->names, name, link);
        return name;
}

int resolver_find(struct resolver *resolver, const struct address *address, struct resolved *ret_found,
                  const char **ret_problem)
{
        uint64_t now_ms = clock_monotonic_ms();

        /* An address such as 192.0.2.1 needs no name server. */
        if (look_up(address, AI_NUMERICHOST, ret_found) == 0)
                return 0;
        struct resolver_name *name = use_name(resolver, address);
        if (!name) {
                *ret_problem = gai_strerror(EAI_MEMORY);
                return -ENXIO;
        }
        take_result(name, now_ms);
        if (!name->lookup && now_ms >= name->fresh_until_ms)
                begin_lookup(name, now_ms);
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
        uint64_t now_ms = clock_monotonic_ms();

        if (address_is_numeric(address))
                return;
        struct resolver_name *name = use_name(resolver, address);
        if (!name)
                return;
        take_result(name, now_ms);
        if (name->known.count == 0 && !name->lookup)
                begin_lookup(name, now_ms);
}

void resolver_done(struct resolver *resolver)
{
        while (resolver->count > 0)
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it loses track of queue(3) */
                forget_name(resolver, TAILQ_FIRST(&resolver->names));
}

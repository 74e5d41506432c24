/* uid_lookup.c - a small cache of user names, which short-lived threads fill. See uid_lookup.h. */
#include "dlockd/clients/uid_lookup.h"

#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/clock.h"
#include "format/principal.h"

/* A name is cached for this long. An older name is not used even if the name service fails, because the uid may belong
 * to another user by then. */
#define FRESH_MS 1000
/* The number of users in the cache. */
#define USERS_MAX 256
/* At most this many lookups run at the same time. */
#define THREADS_MAX 16

/* The task and the result of one thread. The thread sends this struct to the event loop through a socket, so the two
 * share no memory. The field "fd" is a duplicate of fds[1] in struct uid_lookup. The thread needs its own descriptor,
 * because uid_lookup_free may close fds[1] while the thread still runs. */
struct lookup_task {
        int fd;
        uid_t uid;
        struct client_id name;
};

/* One user in the cache. found_at_ms is when its last lookup ended. */
struct cached_user {
        uid_t uid;
        struct client_id name; /* size 0: no lookup has ended yet */
        uint64_t found_at_ms;
        bool is_running; /* a thread is looking the name up */
};

struct uid_lookup {
        int fds[2]; /* a socket pair: the loop reads from the first, and the threads write to the second */
        struct loop_source *source;
        void (*found)(void *context, uint32_t events);
        void *context;
        size_t count, threads;
        struct cached_user users[USERS_MAX];
};

/* The main function of a thread. If it finds no valid name, it sends a text such as "uid:1000" instead. */
static void *look_up(void *context)
{
        _cleanup_free_ struct lookup_task *lookup = context;
        struct passwd entry, *found = NULL;
        char buffer[16384];

        (void)getpwuid_r(lookup->uid, &entry, buffer, sizeof(buffer), &found);
        if (!found || !client_id_set(&lookup->name, found->pw_name, strlen(found->pw_name))) {
                const struct principal user = principal_of_uid(lookup->uid);

                (void)client_id_set(&lookup->name, user.text, user.size);
        }
        (void)send(lookup->fd, lookup, sizeof(*lookup), MSG_NOSIGNAL);
        (void)close(lookup->fd);
        return NULL;
}

static struct cached_user *find_user(const struct uid_lookup *names, uid_t uid)
{
        for (size_t i = 0; i < names->count; i++)
                if (names->users[i].uid == uid)
                        return (struct cached_user *)&names->users[i];
        return NULL;
}

static void on_found(void *context, uint32_t events)
{
        struct uid_lookup *names = context;
        struct lookup_task lookup;

        while (recv(names->fds[0], &lookup, sizeof(lookup), MSG_DONTWAIT) == sizeof(lookup)) {
                /* The user is still in the cache, because add_user never replaces a user whose lookup is running. */
                struct cached_user *known = find_user(names, lookup.uid);

                known->name = lookup.name;
                known->found_at_ms = clock_monotonic_ms();
                known->is_running = false;
                names->threads--;
        }
        names->found(names->context, events);
}

struct uid_lookup *uid_lookup_new(struct loop *loop, void (*found)(void *context, uint32_t events), void *context)
{
        struct uid_lookup *names = alloc_zeroed(1, sizeof(*names));

        *names = (struct uid_lookup){ .fds = { -1, -1 }, .found = found, .context = context };
        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, names->fds) < 0 ||
            loop_add_io(loop, names->fds[0], EPOLLIN, on_found, names, &names->source) < 0)
                return uid_lookup_free(names);
        return names;
}

struct uid_lookup *uid_lookup_free(struct uid_lookup *names)
{
        if (!names)
                return NULL;
        loop_source_free(names->source);
        for (size_t i = 0; i < ARRAY_SIZE(names->fds) && names->fds[i] >= 0; i++)
                (void)close(names->fds[i]);
        free(names);
        return NULL;
}

/* Returns the user with the oldest result, among those whose lookup is not running. The cache must be full. */
static struct cached_user *find_oldest_user(struct uid_lookup *names)
{
        struct cached_user *oldest = NULL;

        static_assert(THREADS_MAX < USERS_MAX, "some user has no lookup");
        for (size_t i = 0; i < USERS_MAX; i++) {
                struct cached_user *user = &names->users[i];

                if (user->is_running)
                        continue;
                if (!oldest || user->found_at_ms < oldest->found_at_ms)
                        oldest = user;
        }
        assert(oldest);
        return oldest;
}

/* If the cache is full, the new user replaces the oldest one. */
static struct cached_user *add_user(struct uid_lookup *names, uid_t uid)
{
        struct cached_user *place;

        if (names->count < USERS_MAX)
                place = &names->users[names->count++];
        else
                place = find_oldest_user(names);
        *place = (struct cached_user){ .uid = uid };
        return place;
}

/* Starts the thread. A failure is not reported, because the caller asks again while it has no name. */
static void begin_lookup(struct uid_lookup *names, struct cached_user *known)
{
        struct lookup_task *lookup = alloc_zeroed(1, sizeof(*lookup));
        pthread_t thread;

        lookup->uid = known->uid;
        lookup->fd = fcntl(names->fds[1], F_DUPFD_CLOEXEC, 0);
        if (lookup->fd >= 0 && pthread_create(&thread, NULL, look_up, lookup) == 0) {
                (void)pthread_detach(thread);
                known->is_running = true;
                names->threads++;
                return;
        }
        if (lookup->fd >= 0)
                (void)close(lookup->fd);
        free(lookup);
}

bool uid_lookup_recall(const struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name)
{
        const struct cached_user *known = find_user(names, uid);

        if (!known || known->name.size == 0 || now >= known->found_at_ms + FRESH_MS)
                return false;
        *ret_name = known->name;
        return true;
}

bool uid_lookup_find(struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name)
{
        if (uid_lookup_recall(names, uid, now, ret_name))
                return true;
        if (names->threads >= THREADS_MAX)
                return false;

        struct cached_user *known = find_user(names, uid);
        if (!known)
                known = add_user(names, uid);
        if (!known->is_running)
                begin_lookup(names, known);
        return false;
}

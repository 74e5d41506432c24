/* shortage.c - preloaded: one call fails, as if the host had run out of something.
 *
 * SHORT_OF is "memory" for the allocations, or "descriptors" for the calls that make a descriptor, watch one, or start
 * a thread. SHORT_AT=n lets the n-th of these calls fail. The library then creates the file SHORT_MARK, so that a test
 * knows whether the program has made that many calls.
 *
 * Without descriptors, the following call fails too. Otherwise SQLite would at once open its file again, read-only. */
#undef _FORTIFY_SOURCE
#undef _FILE_OFFSET_BITS
#undef _TIME_BITS
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/stat.h>

#include "preloaded.h"

#define EXPORTED __attribute__((visibility("default")))

/* GnuTLS uses this library, which does not check all its allocations, and would crash. */
static bool is_in_libtasn1(void)
{
        void *frames[16];
        Dl_info place;

        for (int count = backtrace(frames, 16); count-- > 0;)
                if (dladdr(frames[count], &place) && strstr(place.dli_fname, "libtasn1"))
                        return true;
        return false;
}

static bool is_short_of(const char *what, int error)
{
        static atomic_long calls;
        const char *wanted = getenv("SHORT_OF"), *at = getenv("SHORT_AT"), *mark = getenv("SHORT_MARK");
        long since;

        if (!wanted || !at || !mark || strcmp(wanted, what) != 0)
                return false;
        since = atomic_fetch_add(&calls, 1) + 1 - strtol(at, NULL, 10);
        if (since != 0 && (since != 1 || error != EMFILE))
                return false;
        (void)mknod(mark, S_IFREG | 0600, 0);
        if (error == ENOMEM && is_in_libtasn1())
                return false;
        errno = error;
        return true;
}

/* dlsym(3) may allocate, so these call glibc by its internal names. */
#define ALLOCATES(name, parameters, arguments)                                       \
        void *next_##name parameters __asm__("__libc_" #name);                       \
        EXPORTED void *name parameters                                               \
        {                                                                            \
                return is_short_of("memory", ENOMEM) ? NULL : next_##name arguments; \
        }

ALLOCATES(malloc, (size_t size), (size))
ALLOCATES(calloc, (size_t count, size_t size), (count, size))
ALLOCATES(realloc, (void *old, size_t size), (old, size))

/* All these functions have up to four arguments, each a number or a pointer. */
#define OPENS_IF(condition, name, failure)                                                               \
        EXPORTED int short_##name(long a, long b, long c, long d) __asm__(#name);                        \
        int short_##name(long a, long b, long c, long d)                                                 \
        {                                                                                                \
                int (*next)(long, long, long, long);                                                     \
                                                                                                         \
                find(#name, (void *)&next);                                                              \
                return (condition) && is_short_of("descriptors", EMFILE) ? (failure) : next(a, b, c, d); \
        }
#define OPENS(name, failure) OPENS_IF(true, name, failure)

OPENS(open, -1)
OPENS(open64, -1)
OPENS(openat, -1)
OPENS(openat64, -1)
OPENS(socket, -1)
OPENS(eventfd, -1)
OPENS(signalfd, -1)
OPENS(timerfd_create, -1)
OPENS(epoll_create1, -1)
OPENS_IF((int)b == EPOLL_CTL_ADD, epoll_ctl, -1)
OPENS(pthread_create, EMFILE)

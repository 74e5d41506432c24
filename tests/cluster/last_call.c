/* last_call.c - the end of a process, or of its disk, at any of its changes of a file, for one that runs with LD_PRELOAD=this.
 *
 * LAST_CALL=n in its environment: the n-th write, sync, truncation, renaming or removal is not made any more; SIGKILL comes instead.
 * LAST_CALL_ERROR=errno: the process lives, and from that call on every write and sync of a file fails like this. */
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "preloaded.h"

static atomic_long calls;

/* False: the call fails. fd: of what it writes or syncs, or -1. */
static bool may_go_on(int fd)
{
        const char *last = getenv("LAST_CALL"), *error = getenv("LAST_CALL_ERROR");
        long call = atomic_fetch_add(&calls, 1) + 1;
        struct stat status;

        if (last && !error && call == atol(last))
                (void)raise(SIGKILL);
        if (!last || !error || call < atol(last) || fd < 0 || fstat(fd, &status) < 0 || !S_ISREG(status.st_mode))
                return true;
        errno = atoi(error);
        return false;
}

#define COUNTED(type, name, fd_written, parameters, arguments)           \
        __attribute__((visibility("default"))) type name parameters;     \
        type name parameters                                             \
        {                                                                \
                type(*next) parameters;                                  \
                                                                         \
                find(#name, &next);                                      \
                return may_go_on(fd_written) ? next arguments : -1;      \
        }

COUNTED(ssize_t, write, fd, (int fd, const void *data, size_t size), (fd, data, size))
COUNTED(ssize_t, pwrite64, fd, (int fd, const void *data, size_t size, off64_t offset), (fd, data, size, offset))
COUNTED(int, fsync, fd, (int fd), (fd))
COUNTED(int, fdatasync, fd, (int fd), (fd))
/* With that macro, these are other names for pwrite64 and ftruncate64. */
#ifndef _FILE_OFFSET_BITS
COUNTED(ssize_t, pwrite, fd, (int fd, const void *data, size_t size, off_t offset), (fd, data, size, offset))
COUNTED(int, ftruncate, fd, (int fd, off_t size), (fd, size))
#endif
COUNTED(int, ftruncate64, fd, (int fd, off64_t size), (fd, size))
COUNTED(int, rename, -1, (const char *from, const char *to), (from, to))
COUNTED(int, renameat, -1, (int from_fd, const char *from, int to_fd, const char *to), (from_fd, from, to_fd, to))
COUNTED(int, renameat2, -1, (int from_fd, const char *from, int to_fd, const char *to, unsigned flags), (from_fd, from, to_fd, to, flags))
COUNTED(int, unlink, -1, (const char *path), (path))
COUNTED(int, unlinkat, -1, (int fd, const char *path, int flags), (fd, path, flags))

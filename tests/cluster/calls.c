/* calls.c - a record of the calls that make a node's changes durable, and of those that send, for one that runs with
 * LD_PRELOAD=this.
 *
 * CALLS in its environment names the file that gets the record. calls.py reads it. strace(1) would do the same,
 * but containers may forbid it, and a program with LeakSanitizer does not run below it. */
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "preloaded.h"

/* calls.py knows the order. */
enum call { CALL_WRITE, CALL_TRUNCATE, CALL_SYNC, CALL_SEND };
enum file { FILE_DATABASE, FILE_WAL, FILE_OTHER };

/* Before the bytes that were written or sent. */
struct record {
        uint64_t call, file;
        uint64_t begin_ns, end_ns; /* CLOCK_MONOTONIC, the same for all processes */
        uint64_t offset, size;     /* size: of the bytes that follow */
};

static int log_fd = -1;
static ssize_t (*next_pwrite)(int, const void *, size_t, off64_t);
static ssize_t (*next_send)(int, const void *, size_t, int);
static int (*next_fdatasync)(int);
static int (*next_fsync)(int);
static int (*next_ftruncate)(int, off64_t);

__attribute__((constructor)) static void set_up(void)
{
        const char *path = getenv("CALLS");

        find("pwrite64", &next_pwrite);
        find("send", &next_send);
        find("fdatasync", &next_fdatasync);
        find("fsync", &next_fsync);
        find("ftruncate64", &next_ftruncate);
        log_fd = open(path ? path : "/dev/null", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
        if (log_fd < 0)
                abort();
}

static uint64_t now_ns(void)
{
        struct timespec now;

        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static enum file file_of(int fd)
{
        char link[64], path[4096];
        const char *name;
        ssize_t size;

        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
        size = readlink(link, path, sizeof(path) - 1);
        if (size < 0)
                return FILE_OTHER;
        path[size] = '\0';
        name = strrchr(path, '/');
        /* The node makes the file under the second name, and renames it. */
        if (name && (strcmp(name, "/dlock.db") == 0 || strcmp(name, "/dlock.db.new") == 0))
                return FILE_DATABASE;
        return name && strcmp(name, "/dlock.db-wal") == 0 ? FILE_WAL : FILE_OTHER;
}

/* One call: the records of several threads do not mix. */
static void note(struct record record, const void *data)
{
        struct iovec parts[] = { { &record, sizeof(record) }, { (void *)(uintptr_t)data, (size_t)record.size } };
        int error = errno;

        if (writev(log_fd, parts, 2) != (ssize_t)(sizeof(record) + record.size))
                abort();
        errno = error;
}

/* A change counts from its end. If it fails, the node ends. */
static void note_change(enum call call, int fd, uint64_t begin_ns, off64_t offset, const void *data, size_t size)
{
        enum file file = file_of(fd);

        if (file != FILE_OTHER)
                note((struct record){ .call = call,
                                      .file = file,
                                      .begin_ns = begin_ns,
                                      .end_ns = now_ns(),
                                      .offset = (uint64_t)offset,
                                      .size = size },
                     data);
}

static int sync_file(int (*next)(int), int fd)
{
        uint64_t begin_ns = now_ns();
        int r = next(fd);

        if (r == 0)
                note_change(CALL_SYNC, fd, begin_ns, 0, NULL, 0);
        return r;
}

#pragma GCC visibility push(default)

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset)
{
        uint64_t begin_ns = now_ns();
        ssize_t n = next_pwrite(fd, data, size, offset);

        if (n > 0)
                note_change(CALL_WRITE, fd, begin_ns, offset, data, (size_t)n);
        return n;
}

int ftruncate64(int fd, off64_t size)
{
        uint64_t begin_ns = now_ns();
        int r = next_ftruncate(fd, size);

        if (r == 0)
                note_change(CALL_TRUNCATE, fd, begin_ns, size, NULL, 0);
        return r;
}

int fdatasync(int fd)
{
        return sync_file(next_fdatasync, fd);
}

int fsync(int fd)
{
        return sync_file(next_fsync, fd);
}

/* It is noted before it is made: who reads an answer finds its record. */
ssize_t send(int fd, const void *data, size_t size, int flags)
{
        uint64_t begin_ns = now_ns();

        note(
                (struct record){
                        .call = CALL_SEND, .file = FILE_OTHER, .begin_ns = begin_ns, .end_ns = begin_ns, .size = size },
                data);
        return next_send(fd, data, size, flags);
}

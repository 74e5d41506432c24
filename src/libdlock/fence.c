/* fence.c - lets a resource refuse writes of a former lock holder.
 *
 * A file next to the resource stores the highest fencing token that was accepted: twenty digits and a newline, written in
 * place. That is less than a sector, so a power cut leaves the old number or the new one. An accepted caller keeps the file
 * locked until it closes the descriptor, so nobody else is accepted between its check and its write. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/parse.h"
#include "dlock.h"

#define DIGITS 20
#define FILE_BYTES_MAX 64

/* 0: the file is new. -EBADMSG: it contains something else than a token. */
static int read_highest(int fd, uint64_t *ret_highest)
{
        char text[FILE_BYTES_MAX + 1];
        struct stat status;
        ssize_t size;

        if (fstat(fd, &status) < 0)
                return -errno;
        if (!S_ISREG(status.st_mode))
                return -EBADMSG;
        size = pread(fd, text, sizeof(text), 0);
        if (size < 0)
                return -errno;
        if (size == sizeof(text))
                return -EBADMSG;
        *ret_highest = 0;
        /* After a power cut, a new file can be empty or contain only zero bytes. */
        for (ssize_t i = 0; i < size && text[i] == 0; i++)
                if (i == size - 1)
                        return 0;
        text[size] = 0;
        if (size > 0 && text[size - 1] == '\n')
                text[--size] = 0;
        return size == 0 || (strlen(text) == (size_t)size && parse_u64(text, ret_highest)) ? 0 : -EBADMSG;
}

static int write_highest(int fd, uint64_t token)
{
        char text[DIGITS + 2];
        int size = snprintf(text, sizeof(text), "%0*" PRIu64 "\n", DIGITS, token);
        ssize_t written = pwrite(fd, text, (size_t)size, 0);

        if (written < 0)
                return -errno;
        if (written < size)
                return -ENOSPC;
        /* On disk before the caller writes the resource. */
        return fdatasync(fd) < 0 ? -errno : 0;
}

/* A user that can read the file can lock it, and so block all writers. So only writers can read it: the owner, and the group if it can
 * write to the directory. */
static void share_with_group(const char *file, int fd)
{
        char path[PATH_MAX];
        struct stat directory, status;

        (void)snprintf(path, sizeof(path), "%s", file);
        if (stat(dirname(path), &directory) == 0 && fstat(fd, &status) == 0 &&
            (directory.st_mode & S_IWGRP) != 0 && directory.st_gid == status.st_gid)
                (void)fchmod(fd, 0660);
}

/* -1: errno says why. */
static int open_file(const char *file)
{
        int fd = open(file, O_RDWR | O_CLOEXEC | O_NOCTTY);

        if (fd >= 0 || errno != ENOENT)
                return fd;
        fd = open(file, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOCTTY, 0600);
        if (fd >= 0)
                share_with_group(file, fd);
        else if (errno == EEXIST)            /* created meanwhile, or a symbolic link to no file */
                fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY, 0600);
        return fd;
}

static int lock_file(int fd, bool wait)
{
        int r;

        do
                r = flock(fd, LOCK_EX | (wait ? 0 : LOCK_NB));
        while (r < 0 && errno == EINTR && wait);
        return r < 0 ? -errno : 0;
}

int dlock_fence(const char *file, uint64_t token, int wait, uint64_t *ret_highest)
{
        _cleanup_close_ int fd = -1;
        uint64_t highest = 0;
        int r;

        if (!file || !*file || token == 0)
                return -EINVAL;
        fd = open_file(file);
        if (fd < 0)
                return -errno;
        r = lock_file(fd, wait);
        if (r == 0)
                r = read_highest(fd, &highest);
        if (r < 0)
                return r;
        if (ret_highest)
                *ret_highest = highest;
        if (token < highest)
                return -ESTALE;
        /* A power cut could remove a new file. Its name is synced first, so a file with a token needs that no more. */
        if (highest == 0)
                r = file_sync_directory_of(file);
        /* H6: even an equal token is written again. An earlier caller may have died before its sync, or that sync may
         * have failed. After a failed sync, Linux shows the new data, but no later sync writes them. */
        if (r == 0)
                r = write_highest(fd, token);
        return r < 0 ? r : TAKE_FD(fd);
}

/* space.c - the free space of the disk, and a reserve for the time when another program has filled it (P12).
 *
 * The reserve is blocks of the WAL beyond its end. The length of the file stays, so SQLite sees no change. A file
 * system that copies on write gives no reserve. On btrfs, the files of a directory with NOCOW are exempt from that. */
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

#include "store/internal.h"

#define MIB (UINT64_C(1024) * 1024)
#define RESERVE_BYTES (16 * MIB)
/* The rest of the reserve is for the commits during the last checkpoint. */
#define RESERVE_FRAMES ((RESERVE_BYTES - MIB) / DATABASE_PAGE_BYTES)
/* The reserve leaves so much for the database. */
#define SPARE_BYTES (8 * MIB)
/* A large disk is not nearly full while it has so much. */
#define PLENTY_BYTES (2048 * MIB)

/* UINT64_MAX: the file system does not tell. */
static uint64_t read_free_bytes(const struct store *store, uint64_t *ret_total_bytes)
{
        struct statvfs disk;

        if (fstatvfs(store->directory_fd, &disk) < 0 || disk.f_blocks == 0)
                return UINT64_MAX;
        if (ret_total_bytes)
                *ret_total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
        return (uint64_t)disk.f_bavail * disk.f_frsize;
}

/* Without the flag, even a write to the mapped -shm needs a free block on btrfs, or raises SIGBUS.
 * Other file systems refuse it. */
void store_prepare_directory(const char *directory)
{
        _cleanup_close_ int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int flags = 0;

        if (fd < 0 || ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
                return;
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

void space_reserve(struct store *store)
{
        _cleanup_close_ int fd = -1;

        if (store->writer.has_reserve || read_free_bytes(store, NULL) < RESERVE_BYTES + SPARE_BYTES)
                return;
        /* SQLite has no locks on this file, so closing it drops none. */
        fd = openat(store->directory_fd, "dlock.db-wal", O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
        store->writer.has_reserve = fd >= 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, RESERVE_BYTES) == 0;
}

/* At the end of the reserve, a checkpoint is the last chance. It succeeds if the database need not grow. */
bool space_delays_checkpoint(const struct store *store)
{
        uint64_t frames = store->writer.wal_frames;

        return store->writer.has_reserve && frames < RESERVE_FRAMES &&
               read_free_bytes(store, NULL) < frames * DATABASE_PAGE_BYTES;
}

bool store_is_nearly_full(const struct store *store, bool was_nearly_full)
{
        uint64_t total_bytes = 0, free_bytes = read_free_bytes(store, &total_bytes);
        uint64_t least_bytes = MIN(total_bytes / 10, PLENTY_BYTES);

        /* A disk at the limit must not raise one alarm after another. */
        if (was_nearly_full)
                least_bytes += least_bytes / 4;
        return free_bytes < least_bytes;
}

/* space.c - watches the free space of the disk, and keeps a reserve in case another program fills the disk
 * (SAFETY.md P12).
 *
 * A failed write ends the node, so a full disk would stop it at once. To gain time, the store allocates 16 MiB for the
 * WAL in advance. These blocks lie beyond the end of the file and do not change its length, so SQLite does not notice
 * them. When the disk is full, commits still fit into the WAL. A checkpoint might need to grow the database, so on a
 * full disk, checkpoints are put off until the reserve is nearly used up.
 *
 * The reserve is of no use on a file system that copies on write, because there every write needs a new block. On
 * btrfs, the store avoids that by setting the flag NOCOW on its directory. */
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

#include "store/internal.h"

#define MIB (UINT64_C(1024) * 1024)
#define RESERVE_BYTES (16 * MIB)
/* On a full disk, a checkpoint is put off until the WAL has this many frames. A frame holds one page. The last MiB of
 * the reserve is left for the commits that arrive during the checkpoint. */
#define RESERVE_FRAMES ((RESERVE_BYTES - MIB) / DATABASE_PAGE_BYTES)
/* The reserve is made only if this much space stays free for the database itself. */
#define SPARE_BYTES (8 * MIB)
/* A disk counts as nearly full when its free space is below a tenth of its size, and also below this many bytes. */
#define PLENTY_BYTES (2048 * MIB)

/* Returns the free bytes of the disk, or UINT64_MAX if the file system does not report them. *ret_total_bytes gets the
 * size of the disk, unless that pointer is NULL. */
static uint64_t read_free_bytes(const struct store *store, uint64_t *ret_total_bytes)
{
        struct statvfs disk;

        if (fstatvfs(store->directory_fd, &disk) < 0 || disk.f_blocks == 0)
                return UINT64_MAX;
        if (ret_total_bytes)
                *ret_total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
        return (uint64_t)disk.f_bavail * disk.f_frsize;
}

/* Sets NOCOW on the directory, so that new files in it inherit the flag. Without it, even a write to the memory-mapped
 * -shm file needs a free block on btrfs, and raises SIGBUS if there is none. Other file systems refuse the flag, which
 * does no harm. */
void store_prepare_directory(const char *directory)
{
        _cleanup_close_ int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int flags = 0;

        if (fd < 0 || ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
                return;
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

/* Allocates the reserve for the WAL, unless it exists already or the disk has too little room for it. */
void space_reserve(struct store *store)
{
        if (store->writer.has_reserve || read_free_bytes(store, NULL) < RESERVE_BYTES + SPARE_BYTES)
                return;
        /* Closing a file drops all POSIX locks that the process has on it. That is safe here, because SQLite takes no
         * locks on the WAL file. */
        _cleanup_close_ int fd = openat(store->directory_fd, "dlock.db-wal", O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
        store->writer.has_reserve = fd >= 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, RESERVE_BYTES) == 0;
}

/* True if a checkpoint should be put off, because the disk might not have room for all pages of the WAL. When the
 * reserve is nearly used up, this returns false, so the checkpoint is tried even on a full disk. It then succeeds if
 * the database does not have to grow. */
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

        /* Require more free space to end the warning, so that a disk near the limit does not raise it again and
         * again. */
        if (was_nearly_full)
                least_bytes += least_bytes / 4;
        return free_bytes < least_bytes;
}

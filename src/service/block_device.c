#include "block_device.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/cleanup.h"
#include "base/phrase.h"

#define BLOCK_BYTES 4096
/* Offsets on an ext4 device, whose superblock begins at byte 1024. EXT4_MAGIC_AT is the offset of the magic number. The
 * byte at EXT4_MMP_AT is a part of s_feature_incompat, and has the flag for multiple mount protection (MMP). */
#define EXT4_MAGIC_AT (1024 + 0x38)
#define EXT4_MMP_AT (1024 + 0x61)
#define EXT4_MMP_FLAG 0x01
/* The offset of the btrfs superblock on the device, and the offsets of the file system's id and magic number in it. */
#define BTRFS_BLOCK_AT 0x10000
#define BTRFS_ID_AT 0x20
#define BTRFS_ID_BYTES 16
#define BTRFS_MAGIC_AT 0x40

struct block {
        _Alignas(BLOCK_BYTES) uint8_t bytes[BLOCK_BYTES];
};

/* Reads one block. It bypasses the page cache, which may be stale, because another host writes to the device. */
static bool read_block(const char *device, off_t offset, struct block *ret_block)
{
        _cleanup_close_ int fd = open(device, O_RDONLY | O_DIRECT | O_NONBLOCK | O_CLOEXEC);

        return fd >= 0 && pread(fd, ret_block, BLOCK_BYTES, offset) == BLOCK_BYTES;
}

static bool has_magic(const struct block *block, size_t offset, const char *magic)
{
        return memcmp(block->bytes + offset, magic, strlen(magic)) == 0;
}

/* Reads the superblock of a btrfs. Returns false if the device has none, or cannot be read. */
static bool read_btrfs(const char *device, struct block *ret_block)
{
        return read_block(device, BTRFS_BLOCK_AT, ret_block) && has_magic(ret_block, BTRFS_MAGIC_AT, "_BHRfS_M");
}

/* A btrfs can span several devices. The superblock of each has the id of the file system. */
static bool have_one_btrfs(const char *one, const char *two)
{
        struct block a, b;

        return read_btrfs(one, &a) && read_btrfs(two, &b) &&
               memcmp(a.bytes + BTRFS_ID_AT, b.bytes + BTRFS_ID_AT, BTRFS_ID_BYTES) == 0;
}

/* Returns the directory in /sys that lists the devices of a mounted btrfs. Returns "" if the device with this number
 * belongs to no mounted btrfs. */
static const char *find_mounted_btrfs(dev_t number)
{
        _cleanup_(globfree) glob_t found = { 0 };
        char path[PATH_MAX];

        /* For example, 8:17 leads to ".../sdb1", and that to "/sys/fs/btrfs/UUID/devices/sdb1". */
        if (!realpath(phrase("/sys/dev/block/%u:%u", major(number), minor(number)), path))
                return "";
        if (glob(phrase("/sys/fs/btrfs/*/devices/%s", basename(path)), 0, NULL, &found) != 0)
                return "";

        const char *entry = found.gl_pathv[0];
        const char *last_slash = strrchr(entry, '/');

        return phrase("%.*s", (int)(last_slash - entry), entry);
}

/* A btrfs with several devices is recognized in /sys if this host has mounted it, and otherwise by its superblocks. The
 * supervisor, dlock-check, has no right to open a disk, so it can use only /sys. */
bool disk_is_same(const char *one, const char *two)
{
        struct stat ours, theirs;

        /* A device that this host does not have now has no number, so only the paths can be compared. */
        if (stat(one, &ours) < 0 || stat(two, &theirs) < 0)
                return strcmp(one, two) == 0;
        if (ours.st_rdev == theirs.st_rdev)
                return true;

        const char *btrfs = find_mounted_btrfs(ours.st_rdev);

        if (btrfs[0] == '\0')
                return have_one_btrfs(one, two);
        return strcmp(btrfs, find_mounted_btrfs(theirs.st_rdev)) == 0;
}

/* If the device is in use, open(2) fails with EBUSY. The kernel checks that before it asks the driver. So the device is
 * free if the driver answers that it is not ready, or if the device no longer exists. The errors below mean one of
 * these two things. For example, DRBD returns EMEDIUMTYPE on a secondary, and DRBD 9 returns ENODATA or EAGAIN without
 * a quorum. */
int disk_probe(const char *device)
{
        _cleanup_close_ int fd = open(device, O_RDONLY | O_EXCL | O_NONBLOCK | O_CLOEXEC);

        if (fd >= 0 || errno == ENOENT || errno == ENXIO || errno == ENODEV || errno == ENOMEDIUM ||
            errno == EMEDIUMTYPE || errno == ENODATA || errno == EAGAIN)
                return 0;
        return -errno;
}

const char *disk_find_unprotected(const char *device)
{
        struct block block;

        if (!read_block(device, 0, &block))
                return NULL;
        if (has_magic(&block, 0, "XFSB"))
                return "xfs";
        if (has_magic(&block, EXT4_MAGIC_AT, "\x53\xef"))
                return block.bytes[EXT4_MMP_AT] & EXT4_MMP_FLAG ? NULL : "ext4";
        return read_btrfs(device, &block) ? "btrfs" : NULL;
}

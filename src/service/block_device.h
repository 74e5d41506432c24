/* block_device.h - examines a block device by its path, such as /dev/sdb1.
 *
 * A service may keep its data on a disk that several hosts can reach. Two hosts must never mount it at once. These
 * functions tell whether this host still uses a disk, whether two paths mean the same disk, and whether the file system
 * protects itself. They never write to a disk. */
#pragma once

#include <stdbool.h>

/* Returns true if both paths lead to the same device, or to devices of the same btrfs. */
bool disk_is_same(const char *one, const char *two);
/* Tries to open the device exclusively. Returns 0 if nothing on this host uses it, and -EBUSY if something does. Any
 * other negative errno means that this process cannot tell. */
int disk_probe(const char *device);
/* Returns "ext4", "xfs" or "btrfs" if the device has such a file system, and nothing in it stops a second host from
 * mounting it at the same time. Otherwise it returns NULL, for example for an ext4 with multiple mount protection. */
const char *disk_find_unprotected(const char *device);

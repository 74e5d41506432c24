/* mounts.h - lists the mounts of a file system, as one process sees them.
 *
 * The source is /proc/PID/mountinfo, which has one line for each mount:
 *
 *   id  parent  number  root  path       options    type  source
 *   58  31      0:45    /     /srv/data  rw       - btrfs /dev/sdb rw
 *
 * A process in a sandbox sees copies of the host's mounts. A copy has the same device number, but another id.
 *
 * If the process has ended, it sees no mounts. */
#pragma once

#include <sys/types.h>

#include "id_list.h"

/* The search for the device number of a disk's file system, through the mounts of one process after another.
 *
 * Most file systems have the device number of their disk. But the kernel gives a btrfs a number of the form 0:N, which
 * only its mounts show. */
struct mount_search {
        const char *device; /* the path of the disk */
        dev_t number; /* the caller sets that of the disk, or 0; the search replaces it if it finds a btrfs there */
        struct id_list seen_btrfs; /* their numbers, which saves comparing the same btrfs with the disk twice */
};

/* Returns the ids of the mounts that have this device number. */
struct id_list mounts_list(pid_t pid, dev_t number);
/* Does the same for search->number, which it may correct first. */
struct id_list mounts_search(pid_t pid, struct mount_search *search);
/* Returns the ids of the mounts below these ones, at any depth. */
struct id_list mounts_list_below(pid_t pid, struct id_list tops);

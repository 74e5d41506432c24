/* file_system.h - finds the processes that use the file system of a block device, through /proc (V19).
 *
 * A file is on that file system if it has its device number. Paths prove nothing, because each mount namespace has its
 * own. btrfs gives each subvolume another number, so there the mount through which the file was opened counts.
 *
 * The caller needs CAP_SYS_PTRACE, which also shows the processes that hidepid= hides. Texts are phrases. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

struct file_system {
        const char *device;
        dev_t number;       /* as /proc/PID/mountinfo and /proc/PID/maps show it */
        pid_t mounter;      /* a process that sees a mount of it. 1: the host itself has one. 0: none does */
        const char *mounts; /* the ids of the mounts that this process sees, each between two spaces */
};

/* False: the device is gone, or the host itself runs from that file system. */
bool file_system_find(const char *device, struct file_system *ret_system);
/* Calls visit for each user as soon as it finds it. Returns the last one, or 0. */
pid_t file_system_visit_users(const struct file_system *system, void (*visit)(pid_t pid, void *data), void *data);
/* The process has an open or mapped file, its program, its working directory or its root there.
 * A mount in its sandbox does not count. */
bool file_system_is_used_by(const struct file_system *system, pid_t pid);
/* Looks again, after the function above was true. It learns the numbers of a btrfs anew, because the kernel gives them
 * to the next new mount as soon as the disk is unmounted. */
bool file_system_confirm_user(const struct file_system *system, pid_t pid);

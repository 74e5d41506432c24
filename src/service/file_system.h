/* file_system.h - finds the processes that use the file system of a block device, by searching /proc.
 *
 * Such processes keep the disk of a service from being unmounted, so the guard ends them (V19). They are called the
 * "users" of the file system here.
 *
 * A file is on that file system if both have the same device number. Paths prove nothing, because each mount namespace
 * has its own. btrfs gives each subvolume a different device number. So on btrfs, a file also counts if it was opened
 * through a mount of that file system.
 *
 * The caller needs CAP_SYS_PTRACE, which also shows the processes that hidepid= hides. All texts are phrases
 * (base/phrase.h). */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

struct file_system {
        const char *device;
        dev_t number;       /* its device number, as /proc/PID/mountinfo and /proc/PID/maps show it */
        pid_t mounter;      /* the first process that sees a mount of it; 1: the host has it mounted; 0: none */
        const char *mounts; /* the ids of those mounts that the mounter sees, each between two spaces */
};

/* Finds the file system of this device. Returns false if the device is gone, or if the host itself runs from that file
 * system. */
bool file_system_find(const char *device, struct file_system *ret_system);
/* Calls visit for each process that uses the file system, as soon as it finds that process. Returns the pid of the last
 * one, or 0. */
pid_t file_system_visit_users(const struct file_system *system, void (*visit)(pid_t pid, void *data), void *data);
/* Returns true if the process has an open or mapped file, its program, its working directory or its root on the file
 * system. It is not enough that the process sees a mount of it, for example in its sandbox. */
bool file_system_is_used_by(const struct file_system *system, pid_t pid);
/* Checks again, just before a signal, that a process uses the file system. For a btrfs, it first reads the device
 * number and the mount ids anew, because the kernel reuses them for the next mount as soon as the disk is unmounted. */
bool file_system_confirm_user(const struct file_system *system, pid_t pid);

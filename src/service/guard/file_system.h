/* file_system.h - finds the processes that use the file system of a block device, by searching /proc.
 *
 * Such processes keep the disk of a service from being unmounted, so dlock-disk ends them (ADD-ONS.md V19). They are
 * called the "users" of the file system here.
 *
 * A file is on the file system if the file has the file system's device number. Paths prove nothing, because the same
 * path can lead to different files in different mount namespaces. But btrfs gives each subvolume a different device
 * number. So on btrfs, a file also counts if it was opened through a mount of that file system.
 *
 * A file also counts if it was opened through a "submount". Suppose that the disk is on /srv/data, and that /var/log is
 * bind-mounted on /srv/data/log. An open file /srv/data/log/a then keeps the disk busy. The same file does not if it
 * was opened as /var/log/a, so only the mount can tell the two apart.
 *
 * The caller needs CAP_SYS_PTRACE, which also shows the processes that hidepid= hides. Nobody frees the lists: they
 * last until the PHRASE_SCOPE ends (base/phrase.h). */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "id_list.h"

struct file_system {
        const char *device;
        dev_t number; /* its device number, as /proc/PID/mountinfo and /proc/PID/maps show it */
        /* The process with the lowest pid that sees a mount of the file system. If it is 1, the host itself has the
         * file system mounted. It is 0 if no such process was found. */
        pid_t viewer;
        struct id_list mounts;    /* the ids of its mounts that the viewer sees */
        struct id_list submounts; /* the ids of the submounts that the host has */
        struct id_list sockets;   /* the Unix sockets that are bound on it */
};

/* Finds the file system of this device. Returns false if the device is gone, or if the host itself runs from that file
 * system. */
bool file_system_find(const char *device, struct file_system *ret_system);
/* Calls the function "visit" for each process that uses the file system, as soon as that process is found. The search
 * ends early if the disk becomes free. Returns the pid of the last process found, or 0. */
pid_t file_system_visit_users(const struct file_system *system, void (*visit)(pid_t pid, void *data), void *data);
/* Returns true if the process has an open or mapped file, a bound socket, its program, its working directory or its
 * root on the file system. It is not enough that the process sees a mount of the file system, for example in its
 * sandbox. */
bool file_system_is_used_by(const struct file_system *system, pid_t pid);
/* Checks again, just before a signal is sent, that a process uses the file system. If a btrfs has been unmounted in the
 * meantime, the kernel may have given its device number and its mount ids to an unrelated mount. The same goes for the
 * id of a submount. In both cases, this function first reads those numbers anew. */
bool file_system_confirm_user(const struct file_system *system, pid_t pid);

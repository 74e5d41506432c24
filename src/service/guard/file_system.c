/* file_system.c - searches /proc for the processes that use a file system. file_system.h says which files count.
 *
 * file_system_find() first learns how to recognize such a file: by a device number, by the ids of mounts (mounts.h), or
 * as a socket (unix_sockets.h). open_files.h then compares the files of one process with these. */
#include "file_system.h"

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "service/block_device.h"
#include "mounts.h"
#include "open_files.h"
#include "unix_sockets.h"

/* A btrfs has a device number of the form 0:N, instead of that of its disk. */
static bool is_btrfs(const struct file_system *system)
{
        return major(system->number) == 0;
}

/* Returns true in the usual case, in which the device number of the disk is enough to recognize a file. */
static bool is_known_by_number(const struct file_system *system)
{
        return !is_btrfs(system) && id_list_is_empty(system->submounts);
}

/* --- one process --- */

static struct file_filter make_filter(const struct file_system *system, struct id_list mounts)
{
        return (struct file_filter){ .number = system->number, .mounts = mounts, .sockets = system->sockets };
}

/* On a btrfs or in a submount, a file is recognized by the mount through which it was opened. This returns the ids of
 * those mounts. A process in a sandbox has its own copies of them, so these are added to the ids in "system". The
 * latter are still needed, because after chroot(2) a process does not see the mount of its root. */
static struct id_list list_mounts_that_count(const struct file_system *system, pid_t pid)
{
        if (is_known_by_number(system))
                return (struct id_list){ 0 };

        const struct id_list of_disk = id_list_join(system->mounts, mounts_list(pid, system->number));

        if (id_list_is_empty(system->submounts))
                return of_disk;

        const struct id_list below = id_list_join(system->submounts, mounts_list_below(pid, of_disk));

        return id_list_join(of_disk, below);
}

bool file_system_is_used_by(const struct file_system *system, pid_t pid)
{
        PHRASE_SCOPE;
        const struct file_filter filter = make_filter(system, list_mounts_that_count(system, pid));

        return open_files_match(&filter, pid);
}

/* --- the search --- */

/* Returns the next pid from an open /proc, which lists them in ascending order, or 0 at the end. The search also ends
 * when disk_probe returns 0, which means that the disk is free. Going on would only delay the move of the service. */
static pid_t next_pid_while_busy(DIR *processes, const char *device)
{
        if (!processes)
                return 0;
        while (disk_probe(device) != 0) {
                const struct dirent *entry = readdir(processes);

                if (!entry)
                        break;
                if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9')
                        return (pid_t)strtol(entry->d_name, NULL, 10);
        }
        return 0;
}

static void close_directory(DIR **directory)
{
        if (*directory)
                (void)closedir(*directory);
}

/* Describes the file system that a search has found, with the mounts that the viewer sees. */
static struct file_system describe_file_system(const struct mount_search *search, pid_t viewer, struct id_list mounts)
{
        struct file_system system = {
                .device = search->device,
                .number = search->number,
                .viewer = viewer,
                .mounts = mounts,
        };

        /* The submounts are taken only from process 1, which has the mounts of the host. A container may have its root
         * on the disk, and each directory that it shares with the host would then look like a submount. */
        system.submounts = mounts_list_below(1, mounts);
        system.sockets = unix_sockets_list(system.number);
        return system;
}

bool file_system_find(const char *device, struct file_system *ret_system)
{
        _cleanup_(close_directory) DIR *processes = opendir("/proc");
        struct stat status;

        if (stat(device, &status) < 0)
                return false;

        struct mount_search search = { .device = device, .number = status.st_rdev };
        struct id_list mounts = { 0 };
        pid_t viewer;

        /* Find the first process that sees a mount of the file system. For a btrfs, this also sets search.number. */
        while ((viewer = next_pid_while_busy(processes, device)) != 0) {
                mounts = mounts_search(viewer, &search);
                if (!id_list_is_empty(mounts))
                        break;
        }
        *ret_system = describe_file_system(&search, viewer, mounts);

        const struct file_filter filter = make_filter(ret_system, mounts);

        /* Return false if process 1 runs from this file system, because the caller would then end the processes of the
         * whole host. Normally the root disk never gets here, because disk_of_mount excludes it. But disk_of_mount does
         * not recognize a root disk that systemd knows only as /dev/root. */
        return !open_files_match_host(&filter);
}

bool file_system_confirm_user(const struct file_system *system, pid_t pid)
{
        /* The number of a block device stays valid. */
        if (is_known_by_number(system))
                return file_system_is_used_by(system, pid);

        /* The old number of a btrfs proves nothing, so mounts_search() must put it into search.number again. */
        struct mount_search search = { .device = system->device, .number = is_btrfs(system) ? 0 : system->number };
        const struct id_list mounts = mounts_search(system->viewer, &search);

        /* The viewer may have ended. Then the process itself must see the file system, and so confirm its number. */
        if (id_list_is_empty(mounts)) {
                const struct id_list own_mounts = mounts_search(pid, &search);

                if (id_list_is_empty(own_mounts))
                        return false;
        }

        const struct file_system fresh = describe_file_system(&search, system->viewer, mounts);

        return file_system_is_used_by(&fresh, pid);
}

pid_t file_system_visit_users(const struct file_system *system, void (*visit)(pid_t pid, void *data), void *data)
{
        _cleanup_(close_directory) DIR *processes = opendir("/proc");
        pid_t user = 0;

        for (pid_t pid; (pid = next_pid_while_busy(processes, system->device)) != 0;)
                if (file_system_is_used_by(system, pid)) {
                        visit(pid, data);
                        user = pid;
                }
        return user;
}

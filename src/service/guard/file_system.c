/* file_system.c - searches /proc for the processes that use a file system. file_system.h says which files count.
 *
 * file_system_find() first learns how to recognize such a file: by a device number, by the ids of mounts (mounts.h), or
 * as a socket (unix_sockets.h). file_system_is_used_by() then compares the files of one process with these. */
#include "file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "service/block_device.h"
#include "mounts.h"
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

/* --- the files of one process --- */

/* Returns true for a file on the file system, a socket that is bound there, or a file in one of these mounts. */
static bool keeps_busy(const struct file_system *system, struct id_list mounts, const struct statx *file)
{
        if (makedev(file->stx_dev_major, file->stx_dev_minor) == system->number)
                return true;
        if (unix_sockets_have(system->sockets, file))
                return true;
        return !id_list_is_empty(mounts) && id_list_has(mounts, phrase("%u", (unsigned)file->stx_mnt_id));
}

/* Returns true if one of the links in /proc that match the pattern leads to such a file. */
static bool has_link_into(const struct file_system *system, struct id_list mounts, const char *pattern)
{
        _cleanup_(globfree) glob_t links = { 0 };
        struct statx file;

        (void)glob(pattern, GLOB_NOSORT | GLOB_BRACE, NULL, &links);
        for (size_t i = 0; i < links.gl_pathc; i++) {
                /* A link may lead to a network file system whose server does not answer, so use cached data. */
                if (statx(AT_FDCWD, links.gl_pathv[i], AT_STATX_DONT_SYNC, 0, &file) < 0)
                        continue;
                if (keeps_busy(system, mounts, &file))
                        return true;
        }
        return false;
}

/* Returns true if the thread has mapped a file of the file system. "thread" is a path such as "/proc/71/task/72". */
static bool has_mapping(const struct file_system *system, const char *thread)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("%s/maps", thread), "re");
        _cleanup_free_ char *line = NULL;
        const char *ours = phrase("%02x:%02x", major(system->number), minor(system->number));
        char number[32];
        size_t size = 0;

        if (!file)
                return false;
        /* A line has the addresses, the rights, the offset, and then the device number. */
        while (getline(&line, &size, file) > 0)
                if (sscanf(line, "%*s %*s %*s %31s", number) == 1 && strcmp(number, ours) == 0)
                        return true;
        return false;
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

/* Returns the path of a thread that is alive, or NULL. A thread is alive if its link "exe" can be read. */
static const char *find_live_thread(pid_t pid)
{
        _cleanup_(globfree) glob_t threads = { 0 };
        char unused_target;

        (void)glob(phrase("/proc/%d/task/*", pid), GLOB_NOSORT, NULL, &threads);
        for (size_t i = 0; i < threads.gl_pathc; i++)
                if (readlink(phrase("%s/exe", threads.gl_pathv[i]), &unused_target, 1) > 0)
                        return phrase("%s", threads.gl_pathv[i]);
        return NULL;
}

bool file_system_is_used_by(const struct file_system *system, pid_t pid)
{
        PHRASE_SCOPE;
        const struct id_list mounts = list_mounts_that_count(system, pid);

        /* Each thread can have its own working directory and root. */
        if (has_link_into(system, mounts, phrase("/proc/%d/task/*/{cwd,root}", pid)))
                return true;

        /* Open and mapped files are shared, so one thread is enough for them. But one that has ended shows no files. */
        const char *thread = find_live_thread(pid);

        if (!thread)
                return false;
        return has_link_into(system, mounts, phrase("%s/{exe,fd/*}", thread)) || has_mapping(system, thread);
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

        /* Find the first process that sees a mount of the file system. */
        while ((viewer = next_pid_while_busy(processes, device)) != 0) {
                mounts = mounts_search(viewer, &search);
                if (!id_list_is_empty(mounts))
                        break;
        }
        *ret_system = describe_file_system(&search, viewer, mounts);
        /* Return false if process 1 runs from this file system, because the caller would then end the processes of the
         * whole host. Normally the root disk never gets here, because disk_of_mount excludes it. But disk_of_mount does
         * not recognize a root disk that systemd knows only as /dev/root. */
        return !has_link_into(ret_system, ret_system->mounts, "/proc/1/{root,exe}");
}

bool file_system_confirm_user(const struct file_system *system, pid_t pid)
{
        /* The number of a block device stays valid. */
        if (is_known_by_number(system))
                return file_system_is_used_by(system, pid);

        /* The old number of a btrfs proves nothing, so the search must find it again. */
        struct mount_search search = { .device = system->device, .number = is_btrfs(system) ? 0 : system->number };
        const struct id_list mounts = mounts_search(system->viewer, &search);

        /* The viewer may have ended. Then the process itself must see the file system, and so confirm its number. */
        if (id_list_is_empty(mounts) && id_list_is_empty(mounts_search(pid, &search)))
                return false;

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

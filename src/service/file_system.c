/* file_system.c - searches /proc for the processes that use a file system. file_system.h says which files count.
 *
 * file_system_find first learns how to recognize such a file: by a device number, by the ids of mounts, or by the inode
 * of a socket. file_system_is_used_by then compares the files of one process with these. The first two come from
 * /proc/PID/mountinfo, which has one line for each mount that the process sees:
 *
 *   id  parent  number  root  path       options    type  source
 *   58  31      0:45    /     /srv/data  rw       - btrfs /dev/sdb rw
 *
 * A process in a sandbox sees copies of the host's mounts. A copy has the same device number, but another id.
 *
 * The lists in this file are texts in which each item has a space on both sides, as in " 31  58 ". So "" is the empty
 * list, and two lists are joined by writing one after the other. */
#include "file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "disk.h"

/* --- mounts --- */

/* Returns the field of mountinfo that begins at "text". The kernel writes a space, a backslash and some other bytes as
 * three octal digits, such as "\040". */
static const char *decode_field(const char *text)
{
        char *field = phrase("%.*s", (int)strcspn(text, " "), text);

        for (char *at = field; (at = strchr(at, '\\')) && strlen(at) >= 4; at++) {
                *at = (char)strtol(phrase("%.3s", at + 1), NULL, 8);
                memmove(at + 1, at + 4, strlen(at + 4) + 1);
        }
        return field;
}

static bool list_has(const char *list, const char *item)
{
        return strstr(list, phrase(" %s ", item));
}

/* Returns the ids of the mounts that the process sees, and that have this device number. */
static char *list_mounts(pid_t pid, dev_t wanted)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/mountinfo", pid), "re");
        char *ids = "", id[16], number[32];

        while (file && fscanf(file, "%15s %*s %31s %*[^\n]", id, number) == 2)
                if (strcmp(number, phrase("%u:%u", major(wanted), minor(wanted))) == 0)
                        phrase_add(&ids, " %s ", id);
        return ids;
}

/* Like list_mounts, for a device whose file system may be a btrfs. Most file systems have the device number of their
 * disk. But the kernel gives a btrfs a number of the form 0:N, which only its mounts show. If the process sees such a
 * mount of the device, this function first replaces *wanted with that number.
 *
 * The number and the ids must come from one read of mountinfo. Between two reads, the btrfs could be unmounted, and an
 * unrelated mount could get its number. The list *seen_btrfs saves comparing the same btrfs with the device twice. */
static char *find_number_and_mounts(pid_t pid, const char *device, dev_t *wanted, char **seen_btrfs)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/mountinfo", pid), "re");
        _cleanup_free_ char *line = NULL;
        char *ids = "", id[16], number[32];

        for (size_t size = 0; file && getline(&line, &size, file) > 0;) {
                const char *btrfs = strstr(line, " - btrfs ");

                if (sscanf(line, "%15s %*s %31s", id, number) != 2)
                        continue;
                if (btrfs && !list_has(*seen_btrfs, number)) {
                        if (disk_is_same(device, decode_field(btrfs + strlen(" - btrfs "))))
                                *wanted = makedev(0, (unsigned)strtoul(number + strlen("0:"), NULL, 10));
                        phrase_add(seen_btrfs, " %s ", number);
                }
                if (strcmp(number, phrase("%u:%u", major(*wanted), minor(*wanted))) == 0)
                        phrase_add(&ids, " %s ", id);
        }
        return ids;
}

/* Returns the ids of the mounts that the process sees below those in the list "ids", at any depth. A mount can be
 * listed before its parent, so the search is repeated until it finds no more. */
static char *list_submounts(pid_t pid, const char *ids)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/mountinfo", pid), "re");
        char *all = phrase("%s", ids), id[16], parent[16];

        for (size_t last_size = 0; file && last_size < strlen(all) && fseek(file, 0, SEEK_SET) == 0;) {
                last_size = strlen(all);
                while (fscanf(file, "%15s %15s %*[^\n]", id, parent) == 2)
                        if (list_has(all, parent) && !list_has(all, id))
                                phrase_add(&all, " %s ", id);
        }
        /* The list began as a copy of "ids". Return only the part that was added. */
        return all + strlen(ids);
}

/* --- sockets --- */

/* Lists the Unix sockets that are bound to a path on the file system with this device number. Such a socket keeps the
 * file system busy, but its descriptor does not show the path. So this function asks sock_diag(7), which covers only
 * the network namespace of the host.
 *
 * Each socket is listed as " MINOR:INODE ", with the numbers that stat(2) gives for a descriptor of that socket. They
 * do not refer to the disk. INODE is the socket's inode in sockfs, the kernel's internal file system for all sockets.
 * MINOR is the minor device number of sockfs, which the function learns from its own netlink socket. */
static char *list_sockets(dev_t number)
{
        const struct {
                struct nlmsghdr head;
                struct unix_diag_req body;
        } request = { { sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0 },
                      { .sdiag_family = AF_UNIX, .udiag_states = UINT32_MAX, .udiag_show = UDIAG_SHOW_VFS } };
        struct {
                struct unix_diag_msg socket;
                struct rtattr attribute; /* the file comes first, if the socket has one */
                struct unix_diag_vfs file;
        } reply;
        _cleanup_close_ int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
        struct nlmsghdr buffer[2048];
        struct stat sockfs;
        char *sockets = "";

        if (fd < 0 || fstat(fd, &sockfs) < 0 || send(fd, &request, sizeof(request), 0) < 0)
                return sockets;
        for (ssize_t size; (size = recv(fd, buffer, sizeof(buffer), 0)) > 0;)
                for (struct nlmsghdr *head = buffer; NLMSG_OK(head, (size_t)size); head = NLMSG_NEXT(head, size)) {
                        if (head->nlmsg_type != SOCK_DIAG_BY_FAMILY)
                                return sockets;
                        if (head->nlmsg_len < NLMSG_LENGTH(sizeof(reply)))
                                continue;
                        memcpy(&reply, NLMSG_DATA(head), sizeof(reply));
                        /* udiag_vfs_dev has the kernel's internal format, in which the low 20 bits are the minor
                         * number. */
                        if (reply.attribute.rta_type == UNIX_DIAG_VFS &&
                            reply.file.udiag_vfs_dev == (major(number) << 20 | minor(number)))
                                phrase_add(&sockets, " %u:%u ", minor(sockfs.st_dev), reply.socket.udiag_ino);
                }
        return sockets;
}

/* Returns true if "status" describes one of the sockets that list_sockets has found. */
static bool is_listed_socket(const struct file_system *system, const struct statx *status)
{
        return system->sockets && S_ISSOCK(status->stx_mode) && status->stx_dev_major == 0 &&
               list_has(system->sockets, phrase("%u:%u", status->stx_dev_minor, (unsigned)status->stx_ino));
}

/* --- the files of one process --- */

/* Returns true if one of the links in /proc that match the pattern leads to a file on the file system, or to a socket
 * that is bound there. A file in one of the mounts whose ids are in "mounts" counts too.
 *
 * A link may lead to a network file system whose server does not answer. So AT_STATX_DONT_SYNC asks only for cached
 * data. */
static bool has_link_into(const struct file_system *system, const char *mounts, const char *pattern)
{
        _cleanup_(globfree) glob_t links = { 0 };
        struct statx status;

        (void)glob(pattern, GLOB_NOSORT | GLOB_BRACE, NULL, &links);
        for (size_t i = 0; i < links.gl_pathc; i++)
                if (statx(AT_FDCWD, links.gl_pathv[i], AT_STATX_DONT_SYNC, 0, &status) == 0 &&
                    (makedev(status.stx_dev_major, status.stx_dev_minor) == system->number ||
                     is_listed_socket(system, &status) ||
                     (*mounts && list_has(mounts, phrase("%u", (unsigned)status.stx_mnt_id)))))
                        return true;
        return false;
}

/* Returns true if the thread has mapped a file of the file system. "thread" is a path such as "/proc/71/task/72". */
static bool has_mapping(const struct file_system *system, const char *thread)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("%s/maps", thread), "re");
        _cleanup_free_ char *line = NULL;
        const char *ours = phrase("%02x:%02x", major(system->number), minor(system->number));
        char number[32];

        for (size_t size = 0; file && getline(&line, &size, file) > 0;)
                if (sscanf(line, "%*s %*s %*s %31s", number) == 1 && strcmp(number, ours) == 0)
                        return true;
        return false;
}

/* On a btrfs or in a submount, a file is recognized by the mount through which it was opened. This returns the ids of
 * those mounts. A process in a sandbox has its own copies of them, so these are added to the ids in "system". The
 * latter are still needed, because after chroot(2) a process does not see the mount of its root. */
static const char *list_mounts_that_count(const struct file_system *system, pid_t pid)
{
        const bool is_btrfs = major(system->number) == 0;

        if (!is_btrfs && !*system->submounts)
                return "";

        const char *disk_mounts = phrase("%s%s", system->mounts, list_mounts(pid, system->number));
        const char *own_submounts = *system->submounts ? list_submounts(pid, disk_mounts) : "";

        return phrase("%s%s%s", disk_mounts, system->submounts, own_submounts);
}

/* Each thread can have its own working directory and root, so these are checked for all threads. Open and mapped files
 * are shared, so one thread is enough for them. That thread must be alive, because a thread that has ended shows no
 * files. A thread is alive if its link "exe" can be read. */
bool file_system_is_used_by(const struct file_system *system, pid_t pid)
{
        PHRASE_SCOPE;
        _cleanup_(globfree) glob_t threads = { 0 };
        const char *mounts = list_mounts_that_count(system, pid);
        char unused_target;

        if (has_link_into(system, mounts, phrase("/proc/%d/task/*/{cwd,root}", pid)))
                return true;
        (void)glob(phrase("/proc/%d/task/*", pid), GLOB_NOSORT, NULL, &threads);
        for (size_t i = 0; i < threads.gl_pathc; i++)
                if (readlink(phrase("%s/exe", threads.gl_pathv[i]), &unused_target, 1) > 0)
                        return has_link_into(system, mounts, phrase("%s/{exe,fd/*}", threads.gl_pathv[i])) ||
                               has_mapping(system, threads.gl_pathv[i]);
        return false;
}

/* --- the search --- */

/* Returns the next pid from an open /proc, which lists them in ascending order, or 0 at the end. The search also ends
 * when disk_probe returns 0, which means that the disk is free. Going on would only delay the move of the service. */
static pid_t next_pid_while_busy(DIR *processes, const char *device)
{
        for (const struct dirent *entry; processes && disk_probe(device) != 0 && (entry = readdir(processes));)
                if (*entry->d_name >= '1' && *entry->d_name <= '9')
                        return (pid_t)strtol(entry->d_name, NULL, 10);
        return 0;
}

static void close_directory(DIR **directory)
{
        if (*directory)
                (void)closedir(*directory);
}

/* The submounts are taken only from process 1, which has the mounts of the host. A container may have its root on the
 * disk, and each directory that it shares with the host would then look like a submount. */
static void learn_submounts_and_sockets(struct file_system *system)
{
        system->submounts = list_submounts(1, system->mounts);
        system->sockets = list_sockets(system->number);
}

bool file_system_find(const char *device, struct file_system *ret_system)
{
        _cleanup_(close_directory) DIR *processes = opendir("/proc");
        struct stat status;
        char *seen_btrfs = "";

        if (stat(device, &status) < 0)
                return false;
        *ret_system = (struct file_system){ .device = device, .number = status.st_rdev, .mounts = "" };
        /* Find the first process that sees a mount of the file system. */
        for (pid_t pid; ret_system->viewer == 0 && (pid = next_pid_while_busy(processes, device)) != 0;) {
                ret_system->mounts = find_number_and_mounts(pid, device, &ret_system->number, &seen_btrfs);
                if (*ret_system->mounts)
                        ret_system->viewer = pid;
        }
        learn_submounts_and_sockets(ret_system);
        /* Return false if process 1 runs from this file system, because the caller would then end the processes of the
         * whole host. Normally the root disk never gets here, because disk_of_mount excludes it. But disk_of_mount does
         * not recognize a root disk that systemd knows only as /dev/root. */
        return !has_link_into(ret_system, ret_system->mounts, "/proc/1/{root,exe}");
}

/* "fresh" describes the same file system as "system", with numbers that are read now. */
bool file_system_confirm_user(const struct file_system *system, pid_t pid)
{
        bool is_btrfs = major(system->number) == 0;
        struct file_system fresh = { .device = system->device, .number = is_btrfs ? 0 : system->number };
        char *seen_btrfs = "";

        /* The number of a block device stays valid. */
        if (!is_btrfs && !*system->submounts)
                return file_system_is_used_by(system, pid);
        fresh.mounts = find_number_and_mounts(system->viewer, fresh.device, &fresh.number, &seen_btrfs);
        /* The viewer may have ended. Then the process itself must see the file system, and so confirm its number. */
        if (!*fresh.mounts && !*find_number_and_mounts(pid, fresh.device, &fresh.number, &seen_btrfs))
                return false;
        learn_submounts_and_sockets(&fresh);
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

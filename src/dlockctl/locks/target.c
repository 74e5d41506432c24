#include "target.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/tool.h"

static int cannot(const char *what, const char *path)
{
        return tool_fail(EXIT_USAGE, "cannot %s %s: %s", what, path, strerror(errno));
}

/* An earlier one that was interrupted is written anew; somebody else's, or one that is being written, is left alone. */
static int open_alone(struct target *target)
{
        struct stat opened, named;

        target->unfinished = phrase("%s.tmp", target->path);
        target->fd = open(target->unfinished, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
        if (target->fd < 0)
                return cannot("create", target->unfinished);
        if (fstat(target->fd, &opened) < 0 || !S_ISREG(opened.st_mode) || opened.st_uid != geteuid() || opened.st_nlink > 1)
                return tool_fail(EXIT_USAGE, "%s exists and is not your file: expected another FILE", target->unfinished);
        if (flock(target->fd, LOCK_EX | LOCK_NB) < 0 || lstat(target->unfinished, &named) < 0 || named.st_ino != opened.st_ino)
                return tool_fail(EXIT_USAGE, "%s is being written by another dlockctl", target->unfinished);
        target->named = target->locked = true;
        if (fchmod(target->fd, 0600) < 0 || ftruncate(target->fd, 0) < 0)
                return cannot("write", target->unfinished);
        return 0;
}

/* Without a name where the file system can do that: who is killed leaves nothing behind. */
static int open_among_others(struct target *target)
{
        target->fd = open(dirname(phrase("%s", target->path)), O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);
        target->unfinished = phrase("%s.XXXXXX", target->path);
        if (target->fd >= 0)
                return 0;
        target->fd = mkostemp(target->unfinished, O_CLOEXEC);
        if (target->fd < 0)
                return cannot("write", target->path);
        target->named = true;
        return 0;
}

int target_begin(struct target *target, const char *path, enum target_kind kind)
{
        struct stat status;

        *target = (struct target){ .path = path, .fd = -1, .kind = kind };
        if (!*path || path[strlen(path) - 1] == '/')
                return tool_fail(EXIT_USAGE, "invalid FILE '%s': expected the path of a file", path);
        if (lstat(path, &status) == 0 && !S_ISREG(status.st_mode))
                return tool_fail(EXIT_USAGE, "%s is not a regular file: expected another path", path);
        if (lstat(path, &status) == 0 && kind == TARGET_NEW)
                return tool_fail(EXIT_USAGE, "%s exists already: expected another FILE, or --force", path);
        return kind == TARGET_SHARED ? open_among_others(target) : open_alone(target);
}

int target_write(struct target *target, const char *data, size_t size)
{
        if (file_write(target->fd, data, size) < 0)
                return cannot("write", target->unfinished);
        target->written += size;
        return 0;
}

static int put_in_place(const struct target *target)
{
        if (target->kind == TARGET_NEW) {
                if (renameat2(AT_FDCWD, target->unfinished, AT_FDCWD, target->path, RENAME_NOREPLACE) == 0)
                        return 0;
                /* A file system that cannot say no to a replacement. */
                if (errno != EINVAL && errno != ENOSYS)
                        return -1;
        }
        return rename(target->unfinished, target->path);
}

/* A name that nobody has, for as long as it takes to rename it. */
static int give_name(struct target *target)
{
        char here[64];
        int fd = mkostemp(target->unfinished, O_CLOEXEC);

        if (fd < 0)
                return -1;
        (void)close(fd);
        target->named = true;
        (void)snprintf(here, sizeof(here), "/proc/self/fd/%d", target->fd);
        if (unlink(target->unfinished) < 0)
                return -1;
        return linkat(AT_FDCWD, here, AT_FDCWD, target->unfinished, AT_SYMLINK_FOLLOW);
}

int target_sync(struct target *target)
{
        return fsync(target->fd) < 0 ? cannot("write", target->unfinished) : 0;
}

/* The system call filter of a service may kill whoever calls fchown(2): that is a child, which leaves no core. Who may not give a file away keeps it. */
static void give_to(int fd, uid_t user, gid_t group)
{
        struct stat now;
        pid_t pid;

        if (fstat(fd, &now) == 0 && now.st_uid == user && now.st_gid == group)
                return;
        pid = fork();
        if (pid == 0) {
                (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
                _exit(fchown(fd, user, group) < 0);
        }
        if (pid > 0)
                (void)waitpid(pid, NULL, 0);
}

static void make_public(const struct target *target)
{
        struct stat before;
        mode_t mask = umask(0);

        (void)umask(mask);
        if (lstat(target->path, &before) != 0)
                before = (struct stat){ .st_mode = 0666 & ~mask, .st_uid = geteuid(), .st_gid = getegid() };
        give_to(target->fd, before.st_uid, before.st_gid);
        (void)fchmod(target->fd, before.st_mode & 0777);
}

int target_finish(struct target *target)
{
        if (target->kind == TARGET_SHARED)
                make_public(target);
        if (target_sync(target) != 0)
                return EXIT_USAGE;
        if (!target->named && give_name(target) < 0)
                return cannot("replace", target->path);
        if (put_in_place(target) < 0 || file_sync_directory_of(target->path) < 0)
                return cannot("replace", target->path);
        target->unfinished = NULL;
        return 0;
}

void target_end(struct target *target)
{
        if (target->unfinished && target->named && (target->locked || target->kind == TARGET_SHARED))
                (void)unlink(target->unfinished);
        if (target->fd >= 0)
                (void)close(target->fd);
        *target = (struct target){ .fd = -1 };
}

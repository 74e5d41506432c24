#include "base/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"

int file_write(int fd, const void *data, size_t size)
{
        for (size_t done = 0; done < size;) {
                ssize_t written = write(fd, (const char *)data + done, size - done);

                if (written < 0 && errno != EINTR)
                        return -errno;
                done += written < 0 ? 0 : (size_t)written;
        }
        return 0;
}

int file_sync_directory_of(const char *path)
{
        char copy[PATH_MAX];

        if (snprintf(copy, sizeof(copy), "%s", path) >= PATH_MAX)
                return -(errno = ENAMETOOLONG);
        _cleanup_close_ int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        /* Some file systems have nothing to sync there. */
        return fd < 0 || (fsync(fd) < 0 && errno != EINVAL) ? -errno : 0;
}

static int make_one_directory(const char *path, mode_t mode)
{
        struct stat status;

        if (stat(path, &status) == 0)
                return S_ISDIR(status.st_mode) ? 0 : -ENOTDIR;
        if (mkdir(path, mode) == 0)
                (void)chmod(path, mode);
        else if (errno != EEXIST)
                return -errno;
        (void)file_sync_directory_of(path);
        return 0;
}

int file_make_directory(const char *path, mode_t mode)
{
        char parent[PATH_MAX];
        int r = 0;

        if (strlen(path) >= sizeof(parent))
                return -ENAMETOOLONG;
        for (int i = 0; r == 0 && path[i]; i++)
                if (path[i] == '/' && path[i + 1] != '/' && path[i + 1]) {
                        (void)snprintf(parent, sizeof(parent), "%.*s", i + 1, path);
                        r = make_one_directory(parent, 0755);
                }
        return r < 0 ? r : make_one_directory(path, mode);
}

int file_replace(const char *directory, const char *name, const void *data, size_t size, mode_t mode)
{
        _cleanup_close_ int at = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        char unfinished[NAME_MAX + 1];
        struct stat old;
        int r;

        if (at < 0)
                return -errno;
        (void)snprintf(unfinished, sizeof(unfinished), "%s.new", name);
        (void)unlinkat(at, unfinished, 0);
        _cleanup_close_ int fd = openat(at, unfinished, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0)
                return -errno;
        if (fstatat(at, name, &old, 0) < 0)
                old = (struct stat){ .st_mode = mode, .st_uid = (uid_t)-1, .st_gid = (gid_t)-1 };
        if ((geteuid() == 0 && fchown(fd, old.st_uid, old.st_gid) < 0) || fchmod(fd, old.st_mode & 0777) < 0)
                r = -errno;
        else
                r = file_write(fd, data, size);
        if (r == 0 && (fsync(fd) < 0 || renameat(at, unfinished, at, name) < 0 || fsync(at) < 0))
                r = -errno;
        if (r < 0)
                (void)unlinkat(at, unfinished, 0);
        return r;
}

bool file_read(const char *path, void *ret_data, size_t size)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");

        return file && fread(ret_data, size, 1, file) == 1;
}

bool file_has_text(const char *path, const char *text)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");

        if (!file)
                return false;
        for (; *text; text++)
                if (getc(file) != (unsigned char)*text)
                        return false;
        return getc(file) == EOF;
}

FILE *file_open_untrusted(const char *path)
{
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;

        if (!file)
                cleanup_close(&fd);
        return file;
}

bool file_is_planted_link(const char *path)
{
        struct stat link, target;
        char part[PATH_MAX];

        for (size_t size = 0; geteuid() == 0 && path[size];) {
                size += 1 + strcspn(path + size + 1, "/");
                (void)snprintf(part, sizeof(part), "%.*s", (int)size, path);
                if (lstat(part, &link) == 0 && link.st_uid != 0 && stat(part, &target) == 0 &&
                    target.st_uid != link.st_uid)
                        return true;
        }
        return false;
}

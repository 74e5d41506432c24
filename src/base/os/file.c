#include "base/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"

#define PARENT_MODE 0755

/* --- directories --- */

int file_sync_directory_of(const char *path)
{
        char copy[PATH_MAX]; /* dirname(3) changes its argument */

        if (snprintf(copy, sizeof(copy), "%s", path) >= PATH_MAX) {
                errno = ENAMETOOLONG;
                return -errno;
        }

        _cleanup_close_ int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (fd < 0)
                return -errno;
        /* EINVAL comes from a file system that has nothing to sync there. */
        if (fsync(fd) < 0 && errno != EINVAL)
                return -errno;
        return 0;
}

static int make_one_directory(const char *path, mode_t mode)
{
        struct stat status;

        if (stat(path, &status) == 0)
                return S_ISDIR(status.st_mode) ? 0 : -ENOTDIR;
        if (mkdir(path, mode) == 0)
                (void)chmod(path, mode); /* undoes the umask */
        else if (errno != EEXIST)        /* another process may have been faster */
                return -errno;
        (void)file_sync_directory_of(path);
        return 0;
}

int file_make_directory(const char *path, mode_t mode)
{
        char parent[PATH_MAX];

        if (strlen(path) >= sizeof(parent))
                return -ENAMETOOLONG;
        /* A parent ends at each slash that a name follows. Those of "/a//b/" are "/" and "/a//". */
        for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
                const char *name = slash + 1;

                if (name[0] == '/' || name[0] == '\0')
                        continue;
                (void)snprintf(parent, sizeof(parent), "%.*s", (int)(name - path), path);
                const int r = make_one_directory(parent, PARENT_MODE);
                if (r < 0)
                        return r;
        }
        return make_one_directory(path, mode);
}

/* --- writing --- */

int file_write(int fd, const void *data, size_t size)
{
        for (size_t done = 0; done < size;) {
                ssize_t written = write(fd, (const char *)data + done, size - done);

                if (written < 0 && errno != EINTR)
                        return -errno;
                if (written > 0)
                        done += (size_t)written;
        }
        return 0;
}

/* Gives fd the owner and the mode of the file that it will replace. If there is none, it gets default_mode. */
static int copy_permissions(int fd, int directory_fd, const char *name, mode_t default_mode)
{
        /* For fchown(2), -1 means no change. */
        const struct stat defaults = { .st_mode = default_mode, .st_uid = (uid_t)-1, .st_gid = (gid_t)-1 };
        struct stat old;

        if (fstatat(directory_fd, name, &old, 0) < 0)
                old = defaults;
        /* Only root may give a file away. */
        if (geteuid() == 0 && fchown(fd, old.st_uid, old.st_gid) < 0)
                return -errno;
        if (fchmod(fd, old.st_mode & 0777) < 0)
                return -errno;
        return 0;
}

/* The content must be on disk before the name is, or a crash could leave an empty file under that name. */
static int sync_and_rename(int fd, int directory_fd, const char *draft_name, const char *name)
{
        if (fsync(fd) < 0)
                return -errno;
        if (renameat(directory_fd, draft_name, directory_fd, name) < 0)
                return -errno;
        if (fsync(directory_fd) < 0)
                return -errno;
        return 0;
}

int file_replace(const char *directory, const char *name, const void *data, size_t size, mode_t mode)
{
        _cleanup_close_ int directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        char draft_name[NAME_MAX + 1];

        if (directory_fd < 0)
                return -errno;
        (void)snprintf(draft_name, sizeof(draft_name), "%s.new", name);
        (void)unlinkat(directory_fd, draft_name, 0); /* a crash may have left one behind */

        _cleanup_close_ int fd = openat(directory_fd, draft_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        if (fd < 0)
                return -errno;

        int r = copy_permissions(fd, directory_fd, name, mode);

        if (r == 0)
                r = file_write(fd, data, size);
        if (r == 0)
                r = sync_and_rename(fd, directory_fd, draft_name, name);
        if (r < 0)
                (void)unlinkat(directory_fd, draft_name, 0);
        return r;
}

/* --- reading --- */

bool file_may_exist(const char *path)
{
        if (access(path, F_OK) == 0)
                return true;
        return errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG && errno != EACCES;
}

int file_read_text(const char *path, char **ret_text)
{
        _cleanup_fclose_ FILE *file = fopen(path, "re");
        _cleanup_free_ char *text = NULL;
        size_t capacity = 0;

        if (!file)
                return -errno;

        const ssize_t size = getdelim(&text, &capacity, '\0', file);
        if (size > 0 && text[size - 1] == '\0')
                return -EBADMSG;
        /* A read that fails halfway still returns the text so far. */
        if (ferror(file) || !feof(file))
                /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see that _cleanup_free_ frees the text */
                return errno > 0 ? -errno : -EIO;

        char *whole = size > 0 ? TAKE_POINTER(text) : strdup("");
        if (!whole)
                return -ENOMEM;
        *ret_text = whole;
        return 0;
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
        for (; *text != '\0'; text++)
                if (getc(file) != (unsigned char)*text)
                        return false;
        return getc(file) == EOF && !ferror(file);
}

/* --- paths that another user controls --- */

FILE *file_open_untrusted(const char *path)
{
        const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

        if (fd < 0)
                return NULL;

        FILE *file = fdopen(fd, "r");

        if (!file)
                (void)close(fd);
        return file;
}

/* Only a symbolic link can have another owner than what it leads to. Root's own links are trusted. */
static bool is_link_to_other_owner(const char *path)
{
        struct stat link, target;

        if (lstat(path, &link) < 0 || link.st_uid == 0)
                return false;
        if (stat(path, &target) < 0)
                return false;
        return target.st_uid != link.st_uid;
}

bool file_is_planted_link(const char *path)
{
        char part[PATH_MAX];
        const char *end = path;

        if (geteuid() != 0)
                return false;
        /* For "/a/b/c", this checks "/a", "/a/b" and "/a/b/c". */
        while (*end != '\0') {
                end = strchrnul(end + 1, '/');
                (void)snprintf(part, sizeof(part), "%.*s", (int)(end - path), path);
                if (is_link_to_other_owner(part))
                        return true;
        }
        return false;
}

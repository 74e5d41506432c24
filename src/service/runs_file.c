#include "runs_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/cleanup.h"

int runs_file_confirm(int directory, const char *path, uint64_t checked_at_ms)
{
        const struct timespec date = { .tv_sec = (time_t)(checked_at_ms / 1000),
                                       .tv_nsec = (long)(checked_at_ms % 1000) * 1000000 };
        /* A new file has the wall time as its date, so other users may open it only after that is replaced. */
        _cleanup_close_ int fd =
                openat(directory, path, O_RDONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);

        if (fd < 0 || futimens(fd, (const struct timespec[]){ date, date }) < 0 || fchmod(fd, 0644) < 0)
                return -errno;
        return 0;
}

int runs_file_open(int directory, const char *path)
{
        return openat(directory, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
}

static struct flock describe_lock(enum runs_lock lock, short type)
{
        return (struct flock){ .l_type = type, .l_whence = SEEK_SET, .l_start = lock, .l_len = 1 };
}

bool runs_file_lock(int fd, enum runs_lock lock)
{
        const struct flock range = describe_lock(lock, F_RDLCK);

        return fcntl(fd, F_SETLK, &range) == 0;
}

void runs_file_unlock(int fd, enum runs_lock lock)
{
        const struct flock range = describe_lock(lock, F_UNLCK);

        (void)fcntl(fd, F_SETLK, &range);
}

uint64_t runs_file_get_checked_ms(int fd)
{
        struct stat status;

        /* Root can open a file that runs_file_confirm() has not finished. */
        if (fstat(fd, &status) < 0 || status.st_nlink == 0 || !(status.st_mode & S_IROTH))
                return 0;
        return (uint64_t)status.st_mtim.tv_sec * 1000 + (uint64_t)status.st_mtim.tv_nsec / 1000000;
}

bool runs_file_find_locker(int fd, enum runs_lock lock, pid_t *ret_pid)
{
        struct flock range = describe_lock(lock, F_WRLCK);

        if (fcntl(fd, F_GETLK, &range) < 0 || range.l_type == F_UNLCK)
                return false;
        *ret_pid = MAX(range.l_pid, 0);
        return true;
}

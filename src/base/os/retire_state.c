#include "base/os/retire_state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"

/* The files of a node. "joined" marks the others as complete, so it is moved first. */
static const char *const node_files[] = { "joined",  "dlock.db", "dlock.db-wal", "dlock.db-shm", "dlock.db-journal",
                                          "members", "hosts",    "origin",       "all-copies",   "rejoin",
                                          "node.id", "node.key", "replaced",     "former-voters" };

void retire_state_name(const char *directory, const char *separator, const char *why,
                       char kept[RETIRE_STATE_PATH_BYTES])
{
        size_t size = strlen(directory);
        time_t now = time(NULL);
        char when[32] = "";
        struct tm parts;

        while (size > 0 && directory[size - 1] == '/')
                size--;
        /* If the name is taken, try that of the next second. */
        for (; gmtime_r(&now, &parts); now++) {
                (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", &parts);
                (void)snprintf(kept, RETIRE_STATE_PATH_BYTES, "%.*s%s%s-%s", (int)size, directory, separator, why,
                               when);
                if (access(kept, F_OK) < 0)
                        return;
        }
}

/* Makes the subdirectory, and moves the node's files into it. */
static int move_files_into(int directory_fd, const char *subdirectory)
{
        if (mkdirat(directory_fd, subdirectory, 0700) < 0)
                return -errno;

        _cleanup_close_ int target_fd =
                openat(directory_fd, subdirectory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (target_fd < 0)
                return -errno;
        for (size_t i = 0; i < ARRAY_SIZE(node_files); i++)
                if (renameat(directory_fd, node_files[i], target_fd, node_files[i]) < 0 && errno != ENOENT)
                        return -errno;
        /* The new directory can be removed only if it is empty, which means that there was nothing to move. */
        if (unlinkat(directory_fd, subdirectory, AT_REMOVEDIR) == 0)
                return -ENOENT;
        if (fsync(target_fd) < 0 || fsync(directory_fd) < 0)
                return -errno;
        return 0;
}

int retire_state_files(const char *directory, const char *why, char ret_kept[RETIRE_STATE_PATH_BYTES])
{
        _cleanup_close_ int directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (directory_fd < 0)
                return -errno;
        /* Root may do this in a directory of the nodes' user, who must not be able to lead it elsewhere by a link. */
        if (file_is_planted_link(directory))
                return -ELOOP;
        retire_state_name(directory, "/", why, ret_kept);
        return move_files_into(directory_fd, strrchr(ret_kept, '/') + 1);
}

/* Only the beginning is compared, so that "members.new" and "dlock.db.damaged-TIME" count too. */
static bool is_node_file(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(node_files); i++)
                if (text_after(name, node_files[i]))
                        return true;
        return false;
}

static bool has_only_node_files(const char *directory)
{
        DIR *stream = opendir(directory);
        bool has_other_file = false;

        if (!stream)
                return false;
        while (!has_other_file) {
                const struct dirent *entry = readdir(stream);

                if (!entry)
                        break;
                has_other_file = !is_node_file(entry->d_name) && !TEXT_IS_ONE_OF(entry->d_name, ".", "..");
        }
        (void)closedir(stream);
        return !has_other_file;
}

static bool is_same_file(const char *first, const char *second)
{
        struct stat one, other;

        return stat(first, &one) == 0 && stat(second, &other) == 0 && one.st_dev == other.st_dev &&
               one.st_ino == other.st_ino;
}

int retire_state_directory(const char *directory, const char *spared, const char *why,
                           char ret_kept[RETIRE_STATE_PATH_BYTES])
{
        if (spared && is_same_file(directory, spared))
                return -ENOENT;
        retire_state_name(directory, ".", why, ret_kept);
        if (has_only_node_files(directory) && rename(directory, ret_kept) == 0)
                return 0;
        return retire_state_files(directory, why, ret_kept);
}

static int move_files_back(const char *directory, const char *kept)
{
        _cleanup_close_ int directory_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        _cleanup_close_ int kept_fd = open(kept, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

        if (directory_fd < 0 || kept_fd < 0)
                return -errno;
        if (file_is_planted_link(directory))
                return -ELOOP;
        for (size_t i = ARRAY_SIZE(node_files); i-- > 0;)
                if (renameat(kept_fd, node_files[i], directory_fd, node_files[i]) < 0 && errno != ENOENT)
                        return -errno;
        (void)rmdir(kept);
        return fsync(directory_fd) < 0 ? -errno : 0;
}

int retire_state_undo(const char *directory, const char *kept)
{
        if (access(PATH_IN(directory, "dlock.db"), F_OK) == 0)
                return -EEXIST;
        /* This fails if only the files were moved, because "kept" is then inside the directory. */
        if (rename(kept, directory) == 0)
                return file_sync_directory_of(kept);
        return move_files_back(directory, kept);
}

/* retire_state.c - moves the files of a node aside, into a directory whose name has the reason and the time. */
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

/* Root may do this in a directory of the nodes' user, so no link in it is followed. */
int retire_state_files(const char *directory, const char *why, char ret_kept[RETIRE_STATE_PATH_BYTES])
{
        _cleanup_close_ int from = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        if (from < 0)
                return -errno;
        if (file_is_planted_link(directory))
                return -ELOOP;
        retire_state_name(directory, "/", why, ret_kept);
        const char *kept = strrchr(ret_kept, '/') + 1;
        if (mkdirat(from, kept, 0700) < 0)
                return -errno;
        _cleanup_close_ int to = openat(from, kept, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (to < 0)
                return -errno;
        for (size_t i = 0; i < ARRAY_SIZE(node_files); i++)
                if (renameat(from, node_files[i], to, node_files[i]) < 0 && errno != ENOENT)
                        return -errno;
        /* The new directory can be removed only if it is empty, which means that there was nothing to move. */
        if (unlinkat(from, kept, AT_REMOVEDIR) == 0)
                return -ENOENT;
        return fsync(to) < 0 || fsync(from) < 0 ? -errno : 0;
}

/* Unfinished files and kept databases begin with the same names. */
static bool is_node_file(const char *name)
{
        for (size_t i = 0; i < ARRAY_SIZE(node_files); i++)
                if (text_after(name, node_files[i]))
                        return true;
        return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

static bool has_only_node_files(const char *directory)
{
        DIR *stream = opendir(directory);
        const struct dirent *entry;

        if (!stream)
                return false;
        while ((entry = readdir(stream)) && is_node_file(entry->d_name))
                continue;
        (void)closedir(stream);
        return !entry;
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

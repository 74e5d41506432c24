#include "open_files.h"

#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/phrase.h"
#include "unix_sockets.h"

static bool is_match(const struct file_filter *filter, const struct statx *file)
{
        if (makedev(file->stx_dev_major, file->stx_dev_minor) == filter->number)
                return true;
        if (unix_sockets_have(filter->sockets, file))
                return true;
        return !id_list_is_empty(filter->mounts) &&
               id_list_has(filter->mounts, phrase("%u", (unsigned)file->stx_mnt_id));
}

/* Returns true if one of the links in /proc that match the pattern leads to a matching file. */
static bool has_link_into(const struct file_filter *filter, const char *pattern)
{
        _cleanup_(globfree) glob_t links = { 0 };
        struct statx file;

        (void)glob(pattern, GLOB_NOSORT | GLOB_BRACE, NULL, &links);
        for (size_t i = 0; i < links.gl_pathc; i++) {
                /* A link may lead to a network file system whose server does not answer, so use cached data. */
                if (statx(AT_FDCWD, links.gl_pathv[i], AT_STATX_DONT_SYNC, 0, &file) < 0)
                        continue;
                if (is_match(filter, &file))
                        return true;
        }
        return false;
}

/* Returns true if the thread has mapped a file of the file system. "thread" is a path such as "/proc/71/task/72". */
static bool has_mapping(const struct file_filter *filter, const char *thread)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("%s/maps", thread), "re");
        _cleanup_free_ char *line = NULL;
        const char *ours = phrase("%02x:%02x", major(filter->number), minor(filter->number));
        char number[32];
        size_t size = 0;

        if (!file)
                return false;
        /* A line has the addresses, the rights, the offset, and then the device number. */
        while (getline(&line, &size, file) > 0)
                if (sscanf(line, "%*s %*s %*s %31s", number) == 1 && strcmp(number, ours) == 0)
                        return true;
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it does not see that _cleanup_free_ frees the line */
        return false;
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

bool open_files_match(const struct file_filter *filter, pid_t pid)
{
        /* Each thread can have its own working directory and root. */
        if (has_link_into(filter, phrase("/proc/%d/task/*/{cwd,root}", pid)))
                return true;

        /* Open and mapped files are shared, so one thread is enough for them. But one that has ended shows no files. */
        const char *thread = find_live_thread(pid);

        if (!thread)
                return false;
        return has_link_into(filter, phrase("%s/{exe,fd/*}", thread)) || has_mapping(filter, thread);
}

bool open_files_match_host(const struct file_filter *filter)
{
        return has_link_into(filter, "/proc/1/{root,exe}");
}

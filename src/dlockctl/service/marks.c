#include "marks.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/name.h"
#include "dlockctl/cluster/join.h"

#define ILL_MS 600000

const char *mark_drained_path(char path[PATH_MAX])
{
        (void)snprintf(path, PATH_MAX, "%s/" MARK_DRAINED, join_config_directory());
        return path;
}

const char *mark_ill_path(const char *name, char path[PATH_MAX])
{
        (void)snprintf(path, PATH_MAX, "/run/dlock-check/%s", name);
        return path;
}

/* The command of a check can put anything into its directory, also a pipe or a link. */
static bool read_mark(const char *path, struct mark *ret_mark)
{
        _cleanup_close_ int fd = -1;
        uint64_t now_ms, then_ms;
        struct stat status;
        ssize_t size;

        if (lstat(path, &status) < 0 || !S_ISREG(status.st_mode))
                return false;
        /* The clock may have been set back. */
        now_ms = clock_wall_ms();
        then_ms = (uint64_t)status.st_mtim.tv_sec * 1000 + (uint64_t)status.st_mtim.tv_nsec / 1000000;
        *ret_mark = (struct mark){ .age_ms = now_ms > then_ms ? now_ms - then_ms : then_ms - now_ms };

        fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        size = fd < 0 ? 0 : read(fd, ret_mark->reason, sizeof(ret_mark->reason) - 1);
        while (size > 0 && !name_is_clean_utf8(ret_mark->reason, (size_t)size))
                ret_mark->reason[--size] = 0;
        return true;
}

bool mark_is_drained(struct mark *ret_mark)
{
        return read_mark(mark_drained_path((char[PATH_MAX]){ 0 }), ret_mark);
}

bool mark_is_ill(const char *unit, struct mark *ret_mark)
{
        const char *at = strchr(unit, '@');
        char name[NAME_MAX + 1], path[PATH_MAX];

        if (!at)
                return false;
        (void)snprintf(name, sizeof(name), "%.*s", (int)(strlen(at + 1) - strlen(".service")), at + 1);
        return read_mark(mark_ill_path(name, path), ret_mark) && ret_mark->age_ms < ILL_MS;
}

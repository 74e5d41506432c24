#include "descendants.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/os/pidfd.h"
#include "base/phrase.h"
#include "base/text.h"

bool process_is_dlockctl(pid_t pid)
{
        char path[PATH_MAX] = "";

        (void)!readlink(phrase("/proc/%d/exe", pid), path, sizeof(path) - 1);
        return TEXT_IS_ONE_OF(basename(path), "dlockctl", "dlockctl (deleted)");
}

pid_t process_get_parent(pid_t pid)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/status", pid), "re");
        char line[256];

        while (file && fgets(line, sizeof(line), file))
                if (text_after(line, "PPid:"))
                        return (pid_t)strtol(text_after(line, "PPid:"), NULL, 10);
        return 0;
}

static bool is_below(pid_t pid, pid_t ancestor)
{
        while (pid != 0 && pid != ancestor)
                pid = process_get_parent(pid);
        return pid != 0;
}

/* Appends the children of the process to a list of numbers. */
static bool add_children(char **list, pid_t pid)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/task/%d/children", pid, pid), "re");

        for (char number[16]; file && fscanf(file, "%15s", number) == 1;)
                phrase_add(list, "%s ", number);
        return file || errno == ENOENT;
}

bool descendants_visit(pid_t ancestor, void (*visit)(pid_t pid, int fd, void *data), void *data)
{
        char *list = "";
        bool is_complete = add_children(&list, ancestor);

        for (size_t at = 0; list[at]; at += strcspn(list + at, " ") + 1) {
                pid_t pid = (pid_t)strtol(list + at, NULL, 10);
                _cleanup_close_ int fd = pidfd_open(pid, 0);

                /* An unrelated process may have got the pid. The pidfd of a zombie is readable. */
                if (!is_below(pid, ancestor) || poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 0) > 0)
                        continue;
                is_complete = add_children(&list, pid) && is_complete;
                visit(pid, fd, data);
        }
        return is_complete;
}

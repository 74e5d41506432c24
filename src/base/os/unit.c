/* unit.c - finds the systemd unit of a process, from its control group. */
#include "base/os/unit.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"

static bool ends_with(const char *text, size_t size, const char *end)
{
        size_t end_size = strlen(end);

        return size > end_size && memcmp(text + size - end_size, end, end_size) == 0;
}

bool unit_parse(const char *line, char unit[LIMIT_UNIT_BYTES + 1])
{
        /* The line is "0::/PATH" with cgroups version 2, and "N:name=systemd:/PATH" with version 1. The last unit in
         * the path counts. */
        const char *path = strncmp(line, "0::/", 4) == 0 ? line + 3 : strstr(line, ":name=systemd:/");
        bool found = false;

        for (const char *name = path ? strchr(path, '/') : NULL; name; name = strchr(name, '/')) {
                /* Skip the slash, and the underscore with which systemd escapes a name that looks like a file of the
                 * kernel. */
                name += name[1] == '_' ? 2 : 1;
                size_t size = strcspn(name, "/\n");

                if (size > LIMIT_UNIT_BYTES || (!ends_with(name, size, ".service") && !ends_with(name, size, ".scope")))
                        continue;
                (void)snprintf(unit, LIMIT_UNIT_BYTES + 1, "%.*s", (int)size, name);
                found = true;
        }
        return found;
}

bool unit_find(pid_t pid, char unit[LIMIT_UNIT_BYTES + 1])
{
        char path[32] = "/proc/self/cgroup", text[4096 + 64];
        bool found = false;

        if (pid != 0)
                (void)snprintf(path, sizeof(path), "/proc/%d/cgroup", pid);
        /* This avoids fopen(3), whose first call takes longer than all the rest. */
        _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t size = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
        if (size <= 0)
                return false;
        text[size] = 0;
        for (char *line = text, *end; !found && (end = strchr(line, '\n')); line = end + 1) {
                *end = 0;
                found = unit_parse(line, unit);
        }
        return found;
}

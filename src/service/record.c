#include "record.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text.h"

/* The directory belongs to the user of the hold. So this follows no link, and waits for no pipe. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms)
{
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        _cleanup_fclose_ FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
        struct hold_record record;

        if (!file)
                cleanup_close(&fd);
        *ret_deadline_ms = 0;
        if (!file || !hold_record_read(file, &record))
                return NULL;
        *ret_deadline_ms = record.deadline_ms;
        return TAKE_POINTER(file);
}

/* This follows no link either. */
bool record_has_gate(const char *path, const char *gate)
{
        struct stat status;

        return lstat(gate, &status) == 0 && lstat(path, &status) == 0;
}

/* A stop command is spared (V9), and the kernel deletes the addresses. */
bool record_next_daemon(FILE *record, char ret_cgroup[PATH_MAX])
{
        struct hold_record_unit unit;

        while (hold_record_read_unit(record, &unit)) {
                if (unit.no_daemon || text_after(unit.name, "dlock-address@") || unit.cgroup[0] != '/' ||
                    !unit.cgroup[1])
                        continue;
                (void)strcpy(ret_cgroup, unit.cgroup);
                return true;
        }
        return false;
}

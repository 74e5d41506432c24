#include "record.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/parse.h"
#include "base/text.h"

/* The directory belongs to the user of the hold. So this follows no link, and waits for no pipe. */
FILE *record_open(const char *path, uint64_t *ret_deadline_ms)
{
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        _cleanup_fclose_ FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
        char text[24];

        if (!file)
                cleanup_close(&fd);
        if (file && fscanf(file, "%*[^\n] %*s %*s %23s%*[^\n]", text) == 1 && parse_u64(text, ret_deadline_ms))
                return TAKE_POINTER(file);
        *ret_deadline_ms = 0;
        return NULL;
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
        char line[2 * PATH_MAX];

        while (fgets(line, sizeof(line), record)) {
                if (strstr(line, RECORD_NO_DAEMON) || text_after(line, "dlock-address@"))
                        continue;
                if (sscanf(line, "%*s %4095s", ret_cgroup) == 1 && ret_cgroup[0] == '/' && ret_cgroup[1])
                        return true;
        }
        return false;
}

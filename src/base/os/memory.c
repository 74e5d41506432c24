#include "base/os/memory.h"

#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "base/cleanup.h"

/* A system call filter may kill a process that locks memory. So under a filter, a child tries it first. */
static bool survives_locking(void)
{
        int status;

        if (prctl(PR_GET_SECCOMP, 0, 0, 0, 0) <= 0)
                return true;
        const pid_t child = fork();
        if (child == 0) {
                (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
                (void)mlock(&child, 0);
                (void)mlock2(&child, 0, MLOCK_ONFAULT);
                _exit(0);
        }
        return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status);
}

/* mlockall(2) locks nothing if the whole address space exceeds the limit. The usual limit is 8 MiB, and the thread that
 * resolves a host name reserves more than that. So each mapping is locked by itself. */
void memory_lock(enum memory_part part)
{
        _cleanup_fclose_ FILE *maps = survives_locking() ? fopen("/proc/self/maps", "re") : NULL;
        _cleanup_free_ char *line = NULL;

        for (size_t size = 0; maps && getline(&line, &size, maps) > 0;) {
                char *begin, *end, access;

                if (sscanf(line, "%p-%p %c", (void **)&begin, (void **)&end, &access) != 3 || access != 'r')
                        continue;
                /* If its lowest page were locked, the stack could not grow beyond the limit. */
                if (strstr(line, "[stack]"))
                        begin += getpagesize();
                /* A mapping with a path is a file, such as the program or a library. */
                if (strchr(line, '/'))
                        (void)mlock(begin, (size_t)(end - begin));
                else if (part == MEMORY_ALL)
                        (void)mlock2(begin, (size_t)(end - begin), MLOCK_ONFAULT);
        }
}

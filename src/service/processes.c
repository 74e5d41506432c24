#include "processes.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/pidfd.h"

/* How many levels of cgroups below the unit's own cgroup are visited. */
#define DEPTH_MAX 16
/* At most this many pids are read from one cgroup. */
#define LISTED_MAX 4096
/* One pass signals at most this many processes of a cgroup, because it needs a descriptor for each. */
#define BATCH_MAX 256
/* processes_kill gives up after this many passes over the cgroups. */
#define PASSES_MAX 32

/* A function that handles one cgroup, and returns how many processes it has found there. "argument" is the signal for
 * signal_here, and the session for count_here. */
typedef size_t (*visitor)(int directory, int argument);

/* Opens the directory of a cgroup, or returns -1 if there is none. It tries several roots, because on a host with
 * cgroups version 1, systemd keeps its cgroups in a subdirectory of /sys/fs/cgroup. */
static int open_cgroup(const char *cgroup)
{
        static const char *const roots[] = { "/sys/fs/cgroup", "/sys/fs/cgroup/unified", "/sys/fs/cgroup/systemd" };
        char path[PATH_MAX + 64];
        int fd = -1;

        for (size_t i = 0; fd < 0 && i < ARRAY_SIZE(roots); i++) {
                (void)snprintf(path, sizeof(path), "%s%s/cgroup.procs", roots[i], cgroup);
                if (access(path, F_OK) < 0)
                        continue;
                (void)snprintf(path, sizeof(path), "%s%s", roots[i], cgroup);
                fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        }
        return fd;
}

static int compare_pids(const void *one, const void *two)
{
        const pid_t *a = one, *b = two;

        return (*a > *b) - (*a < *b);
}

/* Reads the pids of one cgroup, sorts them, and returns their number. */
static size_t list_processes(int directory, pid_t *pids, size_t capacity)
{
        int fd = openat(directory, "cgroup.procs", O_RDONLY | O_CLOEXEC);
        _cleanup_fclose_ FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
        size_t count = 0;
        char line[32];

        if (!file)
                cleanup_close(&fd);
        while (file && count < capacity && fgets(line, sizeof(line), file)) {
                pids[count] = (pid_t)strtol(line, NULL, 10);
                /* The kernel lists a process of another pid namespace as 0. Skip that, and process 1. */
                if (pids[count] > 1)
                        count++;
        }
        qsort(pids, count, sizeof(*pids), compare_pids);
        return count;
}

/* Signals the processes of one cgroup. A process may end, and an unrelated one may get its pid. So this opens a pidfd
 * for each pid, lists the cgroup again, and signals only the pids that are still in it. */
static size_t signal_here(int directory, int number)
{
        pid_t pids[BATCH_MAX], again[LISTED_MAX];
        size_t count = list_processes(directory, pids, BATCH_MAX), found;
        int fds[BATCH_MAX];

        for (size_t i = 0; i < count; i++)
                fds[i] = pidfd_open(pids[i], 0);
        found = list_processes(directory, again, LISTED_MAX);
        for (size_t i = 0; i < count; i++) {
                if (fds[i] >= 0 && bsearch(&pids[i], again, found, sizeof(*again), compare_pids))
                        (void)pidfd_send_signal(fds[i], number, NULL, 0);
                cleanup_close(&fds[i]);
        }
        return count;
}

/* Counts the processes of one cgroup that are outside the process session except_session. The process whose pid is
 * except_session is left out too, because it may just have been forked, and may not have called setsid(2) yet. */
static size_t count_here(int directory, int except_session)
{
        pid_t pids[LISTED_MAX];
        size_t listed = list_processes(directory, pids, LISTED_MAX), count = 0;

        if (except_session == 0)
                return listed;
        for (size_t i = 0; i < listed; i++) {
                pid_t session = getsid(pids[i]);

                if (session >= 0 && session != except_session && pids[i] != except_session)
                        count++;
        }
        return count;
}

/* Calls the function "visit" for this cgroup and for all cgroups below it, and returns the sum of the results. It
 * closes the descriptor "directory". */
static size_t visit_tree(int directory, visitor visit, int argument, int depth)
{
        DIR *entries = fdopendir(directory);
        size_t count = visit(directory, argument);

        if (!entries) {
                (void)close(directory);
                return count;
        }
        for (struct dirent *entry; depth < DEPTH_MAX && (entry = readdir(entries));) {
                int below;

                if (entry->d_name[0] == '.' || (entry->d_type != DT_DIR && entry->d_type != DT_UNKNOWN))
                        continue;
                below = openat(directory, entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                if (below >= 0)
                        count += visit_tree(below, visit, argument, depth + 1);
        }
        (void)closedir(entries);
        return count;
}

static size_t visit_cgroup(const char *cgroup, visitor visit, int argument)
{
        int directory = cgroup ? open_cgroup(cgroup) : -1;

        return directory < 0 ? 0 : visit_tree(directory, visit, argument, 0);
}

bool processes_exist(const char *cgroup, pid_t except_session)
{
        return visit_cgroup(cgroup, count_here, except_session) > 0;
}

void processes_signal(const char *cgroup, int number)
{
        (void)visit_cgroup(cgroup, signal_here, number);
}

void processes_kill(const char *cgroup)
{
        for (int pass = 0; pass < PASSES_MAX; pass++)
                if (visit_cgroup(cgroup, signal_here, SIGKILL) == 0)
                        return;
}

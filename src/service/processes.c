#include "processes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/os/pidfd.h"
#include "base/phrase.h"
#include "base/text.h"

/* A signal needs a descriptor for each process, so the processes of a cgroup get it in batches. */
#define BATCH_MAX 256
/* processes_kill returns after this many passes over the cgroups, even if it still finds new processes. */
#define PASSES_MAX 32

/* One pass over a cgroup and all cgroups below it. */
struct pass {
        int signal; /* 0: none */
        pid_t except_session;
        uint64_t pid_sum; /* of the processes that were found. It tells whether two passes have found the same */
        bool has_failed;  /* a cgroup could not be read, so it may have processes */
};

struct pids {
        pid_t *all;
        size_t count, capacity;
};

/* A cgroup that was removed has no processes. Neither has a threaded one, because its parent lists them. */
static void note_error(struct pass *pass)
{
        if (errno != ENOENT && errno != ENODEV && errno != EOPNOTSUPP)
                pass->has_failed = true;
}

static int compare_pids(const void *one, const void *two)
{
        const pid_t *a = one, *b = two;

        return (*a > *b) - (*a < *b);
}

static int open_list(int directory)
{
        return openat(directory, "cgroup.procs", O_RDONLY | O_CLOEXEC);
}

/* Returns the pids that the cgroup has now, in order, and closes the descriptor from open_list. */
static struct pids read_list(struct pass *pass, int fd)
{
        _cleanup_fclose_ FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
        struct pids pids = { 0 };
        char line[32];

        ARRAY_RESERVE(pids.all, pids.capacity, 1);
        while (file && fgets(line, sizeof(line), file)) {
                ARRAY_RESERVE(pids.all, pids.capacity, pids.count + 1);
                pids.all[pids.count] = (pid_t)strtol(line, NULL, 10);
                /* The kernel lists a process of another pid namespace as 0. Skip that, and process 1. */
                if (pids.all[pids.count] > 1)
                        pids.count++;
        }
        if (!file || ferror(file))
                note_error(pass);
        if (!file)
                cleanup_close(&fd);
        qsort(pids.all, pids.count, sizeof(pid_t), compare_pids);
        return pids;
}

/* A process may end, and an unrelated one may get its pid. So this opens a pidfd for each pid, lists the cgroup again,
 * and signals only the pids that are still in it. Returns how many pids it has handled, which is at least one. */
static size_t signal_batch(struct pass *pass, int directory, const pid_t *pids, size_t count)
{
        int fds[BATCH_MAX], list = open_list(directory);
        size_t opened;

        for (opened = 0; opened < count && opened < BATCH_MAX; opened++) {
                fds[opened] = pidfd_open(pids[opened], 0);
                if (fds[opened] < 0 && (errno == EMFILE || errno == ENFILE) && opened > 0)
                        break;
        }

        const struct pids again = read_list(pass, list);

        for (size_t i = 0; i < opened; i++) {
                if (fds[i] >= 0 && bsearch(&pids[i], again.all, again.count, sizeof(pid_t), compare_pids))
                        (void)pidfd_send_signal(fds[i], pass->signal, NULL, 0);
                cleanup_close(&fds[i]);
        }
        free(again.all);
        return opened;
}

/* The process whose pid is "session" may just have been forked, and may not have called setsid(2) yet. */
static bool is_outside(pid_t pid, pid_t session)
{
        pid_t own = getsid(pid);

        return own >= 0 ? own != session && pid != session : errno != ESRCH;
}

static void visit_processes(struct pass *pass, int directory)
{
        struct pids pids = read_list(pass, open_list(directory));

        for (size_t i = 0; i < pids.count; i++)
                if (pass->except_session == 0 || is_outside(pids.all[i], pass->except_session))
                        pass->pid_sum += (uint64_t)pids.all[i];
        for (size_t done = 0; pass->signal != 0 && done < pids.count;)
                done += signal_batch(pass, directory, pids.all + done, pids.count - done);
        free(pids.all);
}

/* Returns false if the cgroup cannot be opened. */
static bool visit_tree(struct pass *pass, int parent, const char *name)
{
        int directory = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        DIR *entries = directory >= 0 ? fdopendir(directory) : NULL;

        if (!entries) {
                note_error(pass);
                cleanup_close(&directory);
                return false;
        }
        visit_processes(pass, directory);
        for (const struct dirent *entry; (entry = readdir(entries));)
                if (entry->d_type == DT_DIR && strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
                        (void)visit_tree(pass, directory, entry->d_name);
        (void)closedir(entries);
        return true;
}

/* On a host with cgroups version 1, systemd keeps its cgroups in a subdirectory of /sys/fs/cgroup. */
static struct pass visit_cgroup(const char *cgroup, struct pass pass)
{
        static const char *const roots[] = { CGROUP_MOUNT, CGROUP_MOUNT "/unified", CGROUP_MOUNT "/systemd" };
        char path[PATH_MAX + 64];

        for (size_t i = 0; cgroup && i < ARRAY_SIZE(roots); i++) {
                (void)snprintf(path, sizeof(path), "%s%s", roots[i], cgroup);
                if (visit_tree(&pass, AT_FDCWD, path))
                        break;
        }
        return pass;
}

bool processes_exist(const char *cgroup, pid_t except_session)
{
        struct pass pass = visit_cgroup(cgroup, (struct pass){ .except_session = except_session });

        return pass.pid_sum > 0 || pass.has_failed;
}

void processes_signal(const char *cgroup, int number)
{
        (void)visit_cgroup(cgroup, (struct pass){ .signal = number });
}

/* Stops when a pass finds the same processes as the one before. Processes that hang on a disk survive SIGKILL, and more
 * passes over them would only delay the kill of other units. */
void processes_kill(const char *cgroup)
{
        uint64_t before = 0;

        for (int count = 0; count < PASSES_MAX; count++) {
                uint64_t pid_sum = visit_cgroup(cgroup, (struct pass){ .signal = SIGKILL }).pid_sum;

                if (pid_sum == before)
                        return;
                before = pid_sum;
        }
}

bool process_is_dlockctl(pid_t pid)
{
        char path[PATH_MAX] = "";

        (void)!readlink(phrase("/proc/%d/exe", pid), path, sizeof(path) - 1);
        return TEXT_IS_ONE_OF(basename(path), "dlockctl", "dlockctl (deleted)");
}

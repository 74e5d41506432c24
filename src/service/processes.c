/* processes.c - walks through a tree of cgroups, and reads the file cgroup.procs of each.
 *
 * Processes begin and end during the walk, and the pid of one that has ended can go to an unrelated process. So a list
 * of pids is never trusted for a signal: see signal_batch(). */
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

/* --- the processes of one cgroup --- */

struct pids {
        pid_t *all; /* in ascending order */
        size_t count, capacity;
        bool is_incomplete; /* the cgroup could not be read, so it may have more processes */
};

static void free_pids(struct pids *pids)
{
        free(pids->all);
}

/* A cgroup that was removed has no processes. Neither has a threaded one, because its parent lists them. */
static bool means_no_processes(int error)
{
        return error == ENOENT || error == ENODEV || error == EOPNOTSUPP;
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

/* Reads the pids that the cgroup has now. fd is the result of open_list(), even if that has failed. It is closed. */
static struct pids read_and_close_list(int fd)
{
        _cleanup_fclose_ FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
        struct pids pids = { 0 };
        char line[32];

        ARRAY_RESERVE(pids.all, pids.capacity, 1); /* qsort(3) and bsearch(3) do not take NULL */
        if (!file) {
                pids.is_incomplete = !means_no_processes(errno);
                cleanup_close(&fd);
                return pids;
        }
        while (fgets(line, sizeof(line), file)) {
                const pid_t pid = (pid_t)strtol(line, NULL, 10);

                /* The kernel lists a process of another pid namespace as 0. Skip that, and process 1. */
                if (pid <= 1)
                        continue;
                ARRAY_RESERVE(pids.all, pids.capacity, pids.count + 1);
                pids.all[pids.count++] = pid;
        }
        pids.is_incomplete = ferror(file) && !means_no_processes(errno);
        qsort(pids.all, pids.count, sizeof(pid_t), compare_pids);
        return pids;
}

static bool has_pid(const struct pids *pids, pid_t pid)
{
        return bsearch(&pid, pids->all, pids->count, sizeof(pid_t), compare_pids) != NULL;
}

/* --- the walk --- */

struct walk {
        void (*visit)(int directory, void *data); /* gets each cgroup as an open directory */
        void *data;
        bool has_missed_cgroup; /* the result: a cgroup that may have processes could not be opened */
};

static bool is_subdirectory(const struct dirent *entry)
{
        return entry->d_type == DT_DIR && !TEXT_IS_ONE_OF(entry->d_name, ".", "..");
}

/* Visits a cgroup, and then those below it. Returns false if the cgroup itself cannot be opened. */
static bool walk_directory(struct walk *walk, int parent, const char *name)
{
        int directory = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        DIR *entries = directory >= 0 ? fdopendir(directory) : NULL;

        if (!entries) {
                if (!means_no_processes(errno))
                        walk->has_missed_cgroup = true;
                cleanup_close(&directory);
                return false;
        }
        walk->visit(directory, walk->data);
        for (const struct dirent *entry = readdir(entries); entry; entry = readdir(entries))
                if (is_subdirectory(entry))
                        (void)walk_directory(walk, directory, entry->d_name);
        (void)closedir(entries);
        return true;
}

static void walk_cgroups(struct walk *walk, const char *cgroup)
{
        /* On a host with cgroups version 1, systemd keeps its cgroups in a subdirectory. */
        static const char *const roots[] = { CGROUP_MOUNT, CGROUP_MOUNT "/unified", CGROUP_MOUNT "/systemd" };
        char path[PATH_MAX + 64];

        if (!cgroup)
                return;
        for (size_t i = 0; i < ARRAY_SIZE(roots); i++) {
                (void)snprintf(path, sizeof(path), "%s%s", roots[i], cgroup);
                if (walk_directory(walk, AT_FDCWD, path))
                        return;
        }
}

/* --- the search --- */

struct search {
        pid_t except_session; /* 0: all processes count */
        bool has_found_process;
        bool has_unread_list;
};

static bool is_outside_session(pid_t pid, pid_t session)
{
        const pid_t its_session = getsid(pid);

        if (its_session < 0)
                return errno != ESRCH; /* in doubt it counts, unless it has ended */
        /* The leader of the session may just have been forked, and may not have called setsid(2) yet. */
        return its_session != session && pid != session;
}

static void search_cgroup(int directory, void *data)
{
        struct search *search = data;
        _cleanup_(free_pids) struct pids pids = read_and_close_list(open_list(directory));

        if (pids.is_incomplete)
                search->has_unread_list = true;
        for (size_t i = 0; i < pids.count; i++)
                if (search->except_session == 0 || is_outside_session(pids.all[i], search->except_session))
                        search->has_found_process = true;
}

bool processes_exist(const char *cgroup, pid_t except_session)
{
        struct search search = { .except_session = except_session };
        struct walk walk = { .visit = search_cgroup, .data = &search };

        walk_cgroups(&walk, cgroup);
        return search.has_found_process || search.has_unread_list || walk.has_missed_cgroup;
}

/* --- signals --- */

/* Opens a pidfd for each of the first pids, as far as the descriptors last. A process that has ended gets -1. Returns
 * how many pids it has handled, which is at least one, so that the caller always makes progress. */
static size_t open_pidfds(const pid_t *pids, size_t count, int ret_fds[BATCH_MAX])
{
        const size_t wanted = MIN(count, (size_t)BATCH_MAX);

        for (size_t i = 0; i < wanted; i++) {
                ret_fds[i] = pidfd_open(pids[i], 0);

                const bool lacks_descriptors = ret_fds[i] < 0 && (errno == EMFILE || errno == ENFILE);

                if (lacks_descriptors && i > 0)
                        return i;
        }
        return wanted;
}

/* Signals the first pids, and returns how many it has handled. A pidfd always means the same process. So this opens the
 * pidfds, lists the cgroup again, and signals only the pids that are still in it. */
static size_t signal_batch(int directory, const pid_t *pids, size_t count, int number)
{
        int fds[BATCH_MAX];
        const int list = open_list(directory); /* before the pidfds use up the descriptors */
        const size_t opened = open_pidfds(pids, count, fds);
        _cleanup_(free_pids) struct pids again = read_and_close_list(list);

        for (size_t i = 0; i < opened; i++) {
                if (fds[i] >= 0 && has_pid(&again, pids[i]))
                        (void)pidfd_send_signal(fds[i], number, NULL, 0);
                cleanup_close(&fds[i]);
        }
        return opened;
}

struct signal_pass {
        int number;
        uint64_t pid_sum;
};

static void signal_cgroup(int directory, void *data)
{
        struct signal_pass *pass = data;
        _cleanup_(free_pids) struct pids pids = read_and_close_list(open_list(directory));
        size_t done = 0;

        for (size_t i = 0; i < pids.count; i++)
                pass->pid_sum += (uint64_t)pids.all[i];
        while (done < pids.count)
                done += signal_batch(directory, pids.all + done, pids.count - done, pass->number);
}

/* Returns the sum of the pids that it has found. This checksum tells whether two passes have found the same. */
static uint64_t signal_all(const char *cgroup, int number)
{
        struct signal_pass pass = { .number = number };
        struct walk walk = { .visit = signal_cgroup, .data = &pass };

        walk_cgroups(&walk, cgroup);
        return pass.pid_sum;
}

void processes_signal(const char *cgroup, int number)
{
        (void)signal_all(cgroup, number);
}

/* Stops when a pass finds the same processes as the one before. Processes that hang on a disk survive SIGKILL, and more
 * passes over them would only delay the kill of other units. */
void processes_kill(const char *cgroup)
{
        uint64_t before = 0;

        for (int count = 0; count < PASSES_MAX; count++) {
                const uint64_t pid_sum = signal_all(cgroup, SIGKILL);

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

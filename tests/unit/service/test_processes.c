/* Signals to the processes of a cgroup (V22, V36). A directory stands in for the cgroup. Its list does not shrink when
 * a process is killed, just as if that process hung on a disk. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "service/processes.h"
#include "unit/suite.h"

static char directory[] = "/tmp/dlock-cgroup-XXXXXX";
static bool empties_after_one_list;
static int lists, list_error;

int __wrap_openat(int parent, const char *name, int flags);
int __wrap_openat64(int parent, const char *name, int flags) __attribute__((alias("__wrap_openat")));
/* With clang, the fortified openat of Debian 13 calls these. */
int __wrap___openat_2(int parent, const char *name, int flags) __attribute__((alias("__wrap_openat")));
int __wrap___openat64_2(int parent, const char *name, int flags) __attribute__((alias("__wrap_openat")));

int __wrap_openat(int parent, const char *name, int flags)
{
        if (strcmp(name, "/sys/fs/cgroup/app") == 0)
                name = directory;
        if (strcmp(name, "cgroup.procs") == 0 && list_error != 0) {
                errno = list_error;
                return -1;
        }
        if (strcmp(name, "cgroup.procs") == 0 && ++lists > 1 && empties_after_one_list)
                name = "/dev/null";
        return (int)syscall(SYS_openat, parent, name, flags);
}

static void set_up(void)
{
        ck_assert(mkdtemp(directory) && chdir(directory) == 0);
}

static int remove_one(const char *path, _unused_ const struct stat *status, _unused_ int type, _unused_ struct FTW *at)
{
        return remove(path);
}

static void tear_down(void)
{
        ck_assert_int_eq(nftw(directory, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
}

FIXTURE(set_up, tear_down)

/* Starts a process, and lists it so many times in the cgroup of the working directory. */
static pid_t add_process(int times)
{
        _cleanup_fclose_ FILE *list = fopen("cgroup.procs", "ae");
        pid_t pid = fork();

        if (pid == 0)
                _exit(prctl(PR_SET_PDEATHSIG, SIGKILL) + pause());
        ck_assert(list && pid > 0);
        while (times-- > 0)
                (void)fprintf(list, "%d\n", pid);
        return pid;
}

static bool was_killed(pid_t pid)
{
        int status;

        ck_assert(kill(pid, SIGUSR1) == 0 && waitpid(pid, &status, 0) == pid);
        return WTERMSIG(status) == SIGKILL;
}

TEST(thousands_of_processes_that_stay_shield_no_other)
{
        pid_t hung = add_process(5000), other = add_process(1);

        processes_kill("/app");
        ck_assert(was_killed(hung) && was_killed(other));
}

TEST(few_descriptors_are_enough)
{
        pid_t hung = add_process(100), other = add_process(1);

        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 32, 32 }), 0);
        processes_signal("/app", SIGKILL);
        ck_assert(was_killed(hung) && was_killed(other));
}

TEST(a_pid_that_has_left_the_cgroup_gets_no_signal)
{
        pid_t stranger = add_process(1);

        empties_after_one_list = true;
        processes_kill("/app");
        ck_assert(!was_killed(stranger));
}

TEST(a_cgroup_counts_at_any_depth_and_with_any_name)
{
        pid_t pid;

        for (int depth = 0; depth < 40; depth++)
                ck_assert(mkdir(".control", 0700) == 0 && chdir(".control") == 0);
        ck_assert(!processes_exist("/app", 0));
        pid = add_process(1);
        ck_assert(processes_exist("/app", 0) && !processes_exist("/app", pid));
        processes_kill("/app");
        ck_assert(was_killed(pid));
}

TEST(a_cgroup_that_cannot_be_read_is_not_empty_but_a_removed_one_is)
{
        list_error = ENOMEM;
        ck_assert(processes_exist("/app", 0));
        list_error = ENODEV;
        ck_assert(!processes_exist("/app", 0));
}

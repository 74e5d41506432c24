/* The processes below: all are found, all die, whatever they do to get away; and nobody else. */
#include <check.h>
#include <dirent.h>
#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "base/os/tree.h"
#include "unit/suite.h"

#define PATIENCE_MS 20000

static struct tree tree;
/* Written by the processes below. */
static struct notes {
        _Atomic pid_t pids[8];
        _Atomic int signals;
} *notes;

static void setup(void)
{
        notes = mmap(NULL, sizeof(*notes), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        ck_assert_ptr_ne(notes, MAP_FAILED);
        ck_assert_int_eq(tree_begin(&tree), 0);
}

static void nap(void)
{
        const struct timespec moment = { .tv_nsec = 2000000 };

        (void)nanosleep(&moment, NULL);
}

static void wait_for_note(size_t number)
{
        for (uint64_t end = clock_monotonic_ms() + PATIENCE_MS; notes->pids[number] == 0; nap())
                ck_assert_uint_lt(clock_monotonic_ms(), end);
}

/* Returns how long that took. */
static uint64_t kill_all(void)
{
        uint64_t begin = clock_monotonic_ms();
        int status;

        while (!tree_is_empty(&tree)) {
                ck_assert_uint_lt(clock_monotonic_ms(), begin + PATIENCE_MS);
                tree_kill(&tree);
                (void)tree_reap(&tree, 0, &status);
        }
        return clock_monotonic_ms() - begin;
}

/* Who is on the way to another parent may be missed by one call. */
static void expect_to_tell(size_t count)
{
        for (uint64_t end = clock_monotonic_ms() + PATIENCE_MS; count > 0; nap()) {
                size_t told = tree_signal(&tree, SIGUSR2);

                ck_assert_uint_le(told, count);
                ck_assert_uint_lt(clock_monotonic_ms(), end);
                count -= told;
        }
}

static bool is_there(pid_t pid)
{
        return kill(pid, 0) == 0;
}

_Noreturn static void stay(size_t number)
{
        (void)signal(SIGUSR2, SIG_IGN);
        notes->pids[number] = getpid();
        for (;;)
                (void)pause();
}

FIXTURE(setup, NULL)

TEST(without_children_the_tree_is_empty)
{
        ck_assert(tree_is_empty(&tree));
        ck_assert_uint_eq(tree_signal(&tree, SIGKILL), 0);
}

TEST(child_is_reaped_with_its_status)
{
        pid_t pid = fork();
        int status = 0;

        if (pid == 0)
                _exit(7);
        while (!tree_reap(&tree, pid, &status))
                nap();
        ck_assert(WIFEXITED(status));
        ck_assert_int_eq(WEXITSTATUS(status), 7);
        ck_assert(tree_is_empty(&tree));
}

/* A daemon by the book: its parent and grandparent are gone, it has a session of its own. */
static void start_daemon(size_t number)
{
        if (fork() == 0) {
                (void)setsid();
                if (fork() == 0) {
                        (void)setsid();
                        (void)signal(SIGTERM, SIG_IGN);
                        (void)signal(SIGHUP, SIG_IGN);
                        stay(number);
                }
                _exit(0);
        }
        wait_for_note(number);
}

TEST(double_fork_with_a_session_of_its_own_does_not_get_away)
{
        start_daemon(0);
        ck_assert(!tree_is_empty(&tree));
        (void)kill_all();
        ck_assert(!is_there(notes->pids[0]));
}

TEST(grandchild_of_a_daemon_dies_with_it)
{
        if (fork() == 0) {
                (void)setsid();
                if (fork() == 0) {
                        if (fork() == 0)
                                stay(1);
                        stay(0);
                }
                _exit(0);
        }
        wait_for_note(0);
        wait_for_note(1);
        (void)kill_all();
        ck_assert(!is_there(notes->pids[0]));
        ck_assert(!is_there(notes->pids[1]));
}

/* A daemon, a child and a grandchild. */
static void expect_to_find_a_family(void)
{
        start_daemon(0);
        if (fork() == 0) {
                if (fork() == 0)
                        stay(1);
                stay(2);
        }
        wait_for_note(1);
        wait_for_note(2);
        expect_to_tell(3);
        (void)kill_all();
        for (size_t i = 0; i < 3; i++)
                ck_assert(!is_there(notes->pids[i]));
}

TEST(all_are_found_where_processes_do_not_tell_their_children)
{
        tree.scan = true;
        expect_to_find_a_family();
}

/* A process below that takes orphans itself keeps nobody out of reach. */
TEST(orphans_of_a_nested_subreaper_are_found)
{
        if (fork() == 0) {
                (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
                start_daemon(0);
                stay(1);
        }
        wait_for_note(0);
        wait_for_note(1);
        (void)kill_all();
        ck_assert(!is_there(notes->pids[0]));
        ck_assert(!is_there(notes->pids[1]));
}

TEST(stopped_processes_see_the_signal_and_die)
{
        int status;

        if (fork() == 0) {
                (void)signal(SIGTERM, SIG_DFL);
                stay(0);
        }
        wait_for_note(0);
        (void)kill(notes->pids[0], SIGSTOP);
        ck_assert_int_eq(waitpid(notes->pids[0], &status, WUNTRACED), notes->pids[0]);
        ck_assert_uint_eq(tree_signal(&tree, SIGTERM), 1);
        while (!tree_reap(&tree, notes->pids[0], &status))
                nap();
        ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM);
        start_daemon(1);
        (void)kill(notes->pids[1], SIGSTOP);
        (void)kill_all();
        ck_assert(!is_there(notes->pids[1]));
}

static void count_signal(int number _unused_)
{
        notes->signals++;
}

TEST(each_process_gets_a_signal_once_however_often_it_is_sent)
{
        for (size_t i = 0; i < 2; i++) {
                if (fork() == 0) {
                        (void)signal(SIGTERM, count_signal);
                        stay(i);
                }
                wait_for_note(i);
                /* The second one began after the first call. */
                ck_assert_uint_eq(tree_signal(&tree, SIGTERM), 1);
                while (notes->signals < (int)i + 1)
                        nap();
        }
        ck_assert_uint_eq(tree_signal(&tree, SIGTERM), 0);
        ck_assert_int_eq(notes->signals, 2);
        (void)kill_all();
}

TEST(process_that_got_the_signal_from_outside_does_not_get_it_again)
{
        for (size_t i = 0; i < 2; i++) {
                if (fork() == 0) {
                        if (i == 1)
                                (void)setpgid(0, 0);
                        stay(i);
                }
                wait_for_note(i);
        }
        tree_note_signal(&tree, SIGUSR2, getpgrp());
        ck_assert_uint_eq(tree_signal(&tree, SIGUSR2), 1);
        ck_assert_uint_eq(tree_signal(&tree, SIGWINCH), 2);
        tree_note_signal(&tree, SIGUSR2, 0);
        ck_assert_uint_eq(tree_signal(&tree, SIGUSR2), 0);
        (void)kill_all();
}

TEST(who_was_a_child_before_is_spared_with_its_children)
{
        struct tree later;
        int status;

        if (fork() == 0) {
                if (fork() == 0)
                        stay(1);
                stay(0);
        }
        wait_for_note(0);
        wait_for_note(1);
        ck_assert_int_eq(tree_begin(&later), 0);
        ck_assert(tree_is_empty(&later));
        if (fork() == 0)
                stay(2);
        wait_for_note(2);
        ck_assert(!tree_is_empty(&later));
        while (!tree_is_empty(&later)) {
                (void)tree_signal(&later, SIGKILL);
                (void)tree_reap(&later, 0, &status);
        }
        ck_assert(is_there(notes->pids[0]));
        ck_assert(is_there(notes->pids[1]));
        ck_assert(!is_there(notes->pids[2]));
        tree_end(&later);
        (void)kill_all();
}

static void *outlive(void *nothing _unused_)
{
        stay(0);
}

static void *start_child(void *nothing _unused_)
{
        if (fork() == 0)
                stay(0);
        stay(1);
}

/* The kernel lists a child only under the thread that has started it. */
TEST(children_of_every_thread_get_the_signal)
{
        pthread_t thread;

        if (fork() == 0) {
                (void)pthread_create(&thread, NULL, start_child, NULL);
                stay(2);
        }
        for (size_t number = 0; number < 3; number++)
                wait_for_note(number);
        expect_to_tell(2);
        (void)kill_all();
}

/* /proc shows it as a zombie. */
TEST(process_whose_first_thread_has_ended_is_alive)
{
        pthread_t thread;
        int status;

        if (fork() == 0) {
                (void)pthread_create(&thread, NULL, outlive, NULL);
                pthread_exit(NULL);
        }
        wait_for_note(0);
        for (int i = 0; i < 20; i++) {
                nap();
                (void)tree_reap(&tree, 0, &status);
        }
        ck_assert(!tree_is_empty(&tree));
        ck_assert_uint_eq(tree_signal(&tree, SIGUSR1), 1);
        (void)kill_all();
}

/* Its parent does not ask how it ended: it is dead all the same. */
TEST(zombie_of_a_living_parent_counts_for_nothing)
{
        siginfo_t info;

        if (fork() == 0) {
                pid_t pid = fork();

                if (pid == 0)
                        _exit(0);
                notes->pids[1] = pid;
                (void)waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT);
                stay(0);
        }
        wait_for_note(0);
        ck_assert(is_there(notes->pids[1]));
        ck_assert_uint_eq(tree_signal(&tree, SIGWINCH), 1);
        (void)kill_all();
        ck_assert(!is_there(notes->pids[1]));
}

/* Threads of this user. */
static rlim_t count_own(void)
{
        DIR *directory = opendir("/proc");
        struct dirent *entry;
        rlim_t count = 0;

        while ((entry = readdir(directory))) {
                char path[300];
                struct stat status;

                (void)snprintf(path, sizeof(path), "/proc/%s/task", entry->d_name);
                if (stat(path, &status) == 0 && status.st_uid == getuid())
                        count += status.st_nlink - 2;
        }
        (void)closedir(directory);
        return count;
}

/* Who may have so many more processes. Root's forks are not counted: a user's are. */
static void be_somebody(rlim_t processes)
{
        struct rlimit limit;

        if (getuid() == 0)
                (void)!setresuid(54321, 54321, 54321);
        limit.rlim_cur = limit.rlim_max = count_own() + processes;
        (void)setrlimit(RLIMIT_NPROC, &limit);
}

TEST(fork_bomb_dies)
{
        if (fork() == 0) {
                be_somebody(200);
                notes->pids[0] = getpid();
                for (;;)
                        (void)fork();
        }
        wait_for_note(0);
        for (int i = 0; i < 10; i++)
                nap();
        (void)kill_all();
}

/* Each lives only until its child does. */
static void run_away(bool session)
{
        if (fork() != 0)
                return;
        notes->pids[0] = getpid();
        for (;;) {
                pid_t pid = fork();

                if (pid > 0)
                        _exit(0);
                if (pid == 0 && session)
                        (void)setsid();
        }
}

TEST(process_that_forks_and_ends_for_ever_is_caught)
{
        run_away(false);
        wait_for_note(0);
        (void)kill_all();
        run_away(true);
        (void)kill_all();
}

/* As on a kernel that is too old, or in a sandbox. */
static void forbid_pidfds(void)
{
        struct sock_filter filter[] = {
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_pidfd_open, 0, 1),
                BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
                BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        };
        const struct sock_fprog program = { .len = ARRAY_SIZE(filter), .filter = filter };

        ck_assert_int_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        ck_assert_int_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
        ck_assert_int_eq((int)syscall(SYS_pidfd_open, getpid(), 0), -1);
}

TEST(without_pidfds_all_die_too)
{
        forbid_pidfds();
        expect_to_find_a_family();
}

/* The one between this process and the command is killed: what was below it comes here. */
TEST(tree_of_a_killed_guardian_is_inherited)
{
        int status = 0;

        if (fork() == 0) {
                struct tree below;

                (void)tree_begin(&below);
                start_daemon(1);
                if (fork() == 0)
                        stay(2);
                wait_for_note(2);
                stay(0);
        }
        wait_for_note(0);
        (void)kill(notes->pids[0], SIGKILL);
        while (!tree_reap(&tree, notes->pids[0], &status))
                nap();
        ck_assert(WIFSIGNALED(status));
        ck_assert(is_there(notes->pids[1]));
        ck_assert(!tree_is_empty(&tree));
        (void)kill_all();
        ck_assert(!is_there(notes->pids[1]));
        ck_assert(!is_there(notes->pids[2]));
}

/* T23 */
TEST(without_descriptors_all_die_but_the_spared)
{
        struct rlimit limit;

        if (fork() == 0)
                stay(0);
        wait_for_note(0);
        ck_assert_int_eq(tree_begin(&tree), 0);
        if (fork() == 0) {
                if (fork() == 0)
                        stay(fork() == 0 ? 3 : 2);
                stay(1);
        }
        for (size_t number = 1; number <= 3; number++)
                wait_for_note(number);
        ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ .rlim_max = limit.rlim_max }), 0);
        (void)kill_all();
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
        ck_assert(is_there(notes->pids[0]) && !is_there(notes->pids[1]) && !is_there(notes->pids[2]) && !is_there(notes->pids[3]));
        ck_assert_int_eq(kill(notes->pids[0], SIGKILL), 0);
}

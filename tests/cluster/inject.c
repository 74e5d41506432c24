/* inject.c - causes a fault just before one system call of one process.
 *
 *     inject FORKS CALL COUNT FAULT PROGRAM [ARGUMENT...]
 *
 * strace can do that too, but it cannot single out a process that is forked later.
 *
 * FORKS leads to that process, the target: "" is PROGRAM, "1" its first child, and "31" the first child of its third.
 * CALL is the kernel's number of a call. With a COUNT of 3, the fault comes when the target makes it for the third
 * time, unless it has executed another program. strike() has the faults.
 * The file "calls" gets the kernel's number of each call up to the fault, and the file "struck" is created then.
 *
 * Run it as process 1 of a namespace. It ends when all processes have ended, with the status of PROGRAM.
 * To let a call fail, it needs amd64. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_BROKEN 99
#define AT_CALL (SIGTRAP | 0x80)

static pid_t program;
static int program_status;
static pid_t traced; /* first PROGRAM, then each process on the way to the target; 0: there is none any more */
static const char *forks_left;
static int fork_count; /* of the traced process */

/* The process may be killed at any moment, so a failure is normal. The next wait reports its end. */
static void trace(int request, pid_t pid, size_t address, long data)
{
        (void)syscall(SYS_ptrace, (long)request, (long)pid, address, data);
}

static void let_go(void)
{
        trace(PTRACE_DETACH, traced, 0, 0);
        traced = 0;
}

static void note_end(pid_t pid, int status)
{
        if (pid == program)
                program_status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        if (pid == traced)
                traced = 0;
}

/* The kernel traces the new child too. Only the one of the two that leads to the target stays traced. */
static void follow_fork(void)
{
        unsigned long child = 0;

        trace(PTRACE_GETEVENTMSG, traced, 0, (long)&child);
        if (child == 0)
                return;
        (void)waitpid((pid_t)child, NULL, __WALL);
        fork_count++;
        if (forks_left[0] != '0' + fork_count) {
                trace(PTRACE_DETACH, (pid_t)child, 0, 0);
                return;
        }
        let_go();
        traced = (pid_t)child;
        forks_left++;
        fork_count = 0;
}

/* Lets the target run until it enters or leaves a call. Returns false if it never will. */
static bool step(void)
{
        int pending_signal = 0, status;

        while (traced != 0) {
                trace(forks_left[0] == '\0' ? PTRACE_SYSCALL : PTRACE_CONT, traced, 0, pending_signal);
                pending_signal = 0;
                if (waitpid(traced, &status, __WALL) < 0)
                        err(EXIT_BROKEN, "waitpid");
                if (!WIFSTOPPED(status))
                        note_end(traced, status);
                else if (WSTOPSIG(status) == AT_CALL)
                        return true;
                else if (status >> 16 == PTRACE_EVENT_FORK)
                        follow_fork();
                else if (status >> 16 == PTRACE_EVENT_EXEC)
                        let_go();
                else
                        pending_signal = WSTOPSIG(status);
        }
        return false;
}

/* Returns the kernel's number of the call that the target enters next, or -1. */
static long run_to_next_call(void)
{
        while (step()) {
                struct __ptrace_syscall_info info = { 0 };

                trace(PTRACE_GET_SYSCALL_INFO, traced, sizeof(info), (long)&info);
                if (info.op == PTRACE_SYSCALL_INFO_ENTRY)
                        return (long)info.entry.nr;
        }
        return -1;
}

/* --- the faults; SIGUSR1 ends those that last --- */

static void fail_call(void)
{
#ifdef __x86_64__
        trace(PTRACE_POKEUSER, traced, offsetof(struct user, regs.orig_rax), -1);
        if (step())
                trace(PTRACE_POKEUSER, traced, offsetof(struct user, regs.rax), -ENOMEM);
#else
        warnx("only on amd64 can a call fail");
#endif
}

static bool is_fault_over(void)
{
        sigset_t pending;

        return sigpending(&pending) == 0 && sigismember(&pending, SIGUSR1) == 1;
}

static void keep_failing(long failing_call)
{
        for (long call = failing_call; call >= 0 && !is_fault_over(); call = run_to_next_call())
                if (call == failing_call)
                        fail_call();
}

/* If the target is killed meanwhile, its parent learns of that only after this process has waited for it. */
static void hang(const sigset_t *signals)
{
        int status;

        while (sigwaitinfo(signals, NULL) != SIGUSR1)
                if (traced != 0 && waitpid(traced, &status, __WALL | WNOHANG) > 0)
                        note_end(traced, status);
}

static void strike(const char *fault, long call, const sigset_t *signals)
{
        if (strcmp(fault, "fail") == 0) {
                fail_call();
        } else if (strcmp(fault, "keep-failing") == 0) {
                keep_failing(call);
        } else if (strcmp(fault, "hang") == 0) {
                hang(signals);
        } else if (strcmp(fault, "hang-with-parent") == 0) {
                (void)kill(program, SIGSTOP);
                hang(signals);
                (void)kill(program, SIGCONT);
        } else if (strcmp(fault, "kill") == 0) {
                (void)kill(traced, SIGKILL);
        } else if (strcmp(fault, "kill-with-parent") == 0) {
                (void)kill(program, SIGKILL);
                (void)kill(traced, SIGKILL);
        } else if (strcmp(fault, "kill-parent") == 0) {
                (void)kill(program, SIGKILL);
        } else if (strcmp(fault, "terminate-group") == 0) {
                (void)kill(-program, SIGTERM);
        } else {
                errx(EXIT_BROKEN, "unknown fault: %s", fault);
        }
}

/* The program is stopped before its first instruction. */
static void start_program(char **words)
{
        int status;

        program = fork();
        if (program == 0) {
                (void)setpgid(0, 0);
                trace(PTRACE_TRACEME, 0, 0, 0);
                (void)execvp(words[0], words);
                _exit(EXIT_BROKEN);
        }
        if (program < 0 || waitpid(program, &status, 0) < 0 || !WIFSTOPPED(status))
                errx(EXIT_BROKEN, "%s cannot be traced", words[0]);
        traced = program;
        trace(PTRACE_SETOPTIONS, traced, 0, PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEFORK | PTRACE_O_TRACEEXEC);
}

int main(int argc, char **argv)
{
        const int calls_fd = open("calls", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
        sigset_t signals;
        int status;

        if (argc < 6)
                errx(EXIT_BROKEN, "usage: inject FORKS CALL COUNT FAULT PROGRAM [ARGUMENT...]");
        forks_left = argv[1];
        start_program(argv + 5);
        (void)sigemptyset(&signals);
        (void)sigaddset(&signals, SIGCHLD);
        (void)sigaddset(&signals, SIGUSR1);
        (void)sigprocmask(SIG_BLOCK, &signals, NULL);

        for (long count = 0, call; (call = run_to_next_call()) >= 0;) {
                (void)dprintf(calls_fd, "%ld\n", call);
                if (call != strtol(argv[2], NULL, 10))
                        continue;
                count++;
                if (count == strtol(argv[3], NULL, 10)) {
                        (void)close(creat("struck", 0644));
                        strike(argv[4], call, &signals);
                        let_go();
                }
        }
        for (pid_t pid; (pid = waitpid(-1, &status, __WALL)) > 0;)
                note_end(pid, status);
        return program_status;
}

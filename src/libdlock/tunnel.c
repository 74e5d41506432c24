/* tunnel.c - starts and ends the ssh process of a tunnel. tunnel.h shows the processes.
 *
 * The library keeps one end of a socket pair, and ssh gets the other end as its standard input and output. The standard
 * error of ssh goes to a file in memory. When the tunnel ends, that text and the exit status tell why it failed. */
#include "libdlock/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/search.h"
#include "format/relay.h"
#include "libdlock/ssh.h"

/* So much is read from the end of the standard error of ssh. */
#define ERRORS_BYTES 4096
/* As in a shell, an exit status of this plus N says that signal N has ended the command. */
#define EXIT_SIGNAL_BASE 128
/* The status with which waitpid(2) reports a process that SIGKILL has ended. */
#define WAIT_STATUS_KILLED SIGKILL

bool tunnel_parse(const char *text, struct address *ret_address)
{
        struct ssh_destination destination = { 0 };

        if (strlen(ADDRESS_SSH_PREFIX) + strlen(text) >= sizeof(ret_address->host))
                return false;
        if (!ssh_parse_destination(text, &destination))
                return false;

        *ret_address = (struct address){ .kind = ADDRESS_SSH };
        (void)strcpy(ret_address->host, text);
        return true;
}

/* --- in the child processes, which must end with the connection or the program (ADD-ONS.md Y2) ---
 *
 * They are forked from a program whose other threads may have held mutexes, for example in malloc(3). So the functions
 * that run in them make only system calls. */

/* Executes ssh in a process group of its own. "parent" is the pid of dlock-tunnel. The kernel kills ssh when
 * dlock-tunnel dies. If dlock-tunnel has died before prctl took effect, ssh is not started. */
_Noreturn static void become_ssh(const char *const *words, pid_t parent)
{
        sigset_t none;

        (void)setpgid(0, 0);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
        (void)sigemptyset(&none);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        if (getppid() == parent)
                (void)execv(words[0], (char *const *)words);
        _exit(127);
}

/* WNOWAIT leaves the exit status for a later waitpid(2). */
static bool is_child_running(pid_t child)
{
        siginfo_t info = { 0 };

        return waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0;
}

/* Returns when ssh or the program has ended, or the program has shut the socket down. */
static void wait_for_end(pid_t ssh, pid_t program)
{
        sigset_t child_signal;

        (void)sigemptyset(&child_signal);
        (void)sigaddset(&child_signal, SIGCHLD);
        const int signals = signalfd(-1, &child_signal, SFD_NONBLOCK);

        /* Ask for a SIGCHLD when the program ends. The kernel also sends it if only the thread that opened the tunnel
         * ends. So the signal just wakes the loop, and getppid() tells whether the program has ended. */
        (void)prctl(PR_SET_PDEATHSIG, SIGCHLD, 0, 0, 0);
        if (signals < 0)
                return;

        while (getppid() == program && is_child_running(ssh)) {
                /* The socket is the standard input. No events are requested for it, because its data is meant for ssh.
                 * poll(2) reports a shutdown all the same. */
                struct pollfd ready[] = { { .fd = STDIN_FILENO }, { .fd = signals, .events = POLLIN } };
                struct signalfd_siginfo ignored;

                (void)poll(ready, ARRAY_SIZE(ready), -1);
                (void)!read(signals, &ignored, sizeof(ignored));

                const bool is_shut_down = ready[0].revents != 0;
                if (is_shut_down)
                        return;
        }
}

/* Runs ssh until the tunnel ends, and leaves none of its processes behind. Returns its status, as waitpid(2) does. */
static int run_ssh(const char *const *words, pid_t self, pid_t program)
{
        int status = WAIT_STATUS_KILLED;
        const pid_t ssh = _Fork();

        if (ssh < 0)
                return status;
        if (ssh == 0)
                become_ssh(words, self);

        /* become_ssh() also creates the process group, but may not have got that far when the kill below needs it. */
        (void)setpgid(ssh, ssh);
        wait_for_end(ssh, program);

        /* Kill and collect the whole process group, which includes the processes of a ProxyCommand. */
        (void)kill(-ssh, SIGKILL);
        (void)waitpid(ssh, &status, 0);
        while (waitpid(-ssh, NULL, 0) > 0) {
        }

        return status;
}

/* Makes these two the only open files of the process. Returns false if that fails. */
static bool set_standard_files(int socket, int errors)
{
        /* If the program had closed its standard files, the descriptors "socket" and "errors" may be 0, 1 or 2. Move
         * them away first, so that dup2 does not overwrite them. */
        socket = fcntl(socket, F_DUPFD, STDERR_FILENO + 1);
        errors = fcntl(errors, F_DUPFD, STDERR_FILENO + 1);

        if (dup2(socket, STDIN_FILENO) < 0 || dup2(socket, STDOUT_FILENO) < 0 || dup2(errors, STDERR_FILENO) < 0)
                return false;

        closefrom(STDERR_FILENO + 1);
        return true;
}

/* The main function of dlock-tunnel. It keeps the socket open until it knows the exit status of ssh, and then exits
 * with that status. */
_Noreturn static void become_tunnel(const char *const *words, int socket, int errors, pid_t program)
{
        const pid_t self = getpid();

        (void)setsid();
        (void)prctl(PR_SET_NAME, "dlock-tunnel", 0, 0, 0);
        /* The processes that ssh leaves behind become children of dlock-tunnel, so it can collect them. */
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
        (void)signal(SIGCHLD, SIG_DFL);

        /* This exit status counts as TUNNEL_DOWN, so the library may try again. */
        if (!set_standard_files(socket, errors))
                _exit(RELAY_EXIT_NO_NODE);

        const int status = run_ssh(words, self, program);

        /* If ssh has used the shared connection of a ControlMaster, the master process may still have a copy of the
         * socket. Just closing this descriptor would then not end the connection, but shutdown does. */
        (void)shutdown(STDIN_FILENO, SHUT_RDWR);
        _exit(WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL_BASE + WTERMSIG(status));
}

/* --- in the program --- */

/* Starts dlock-tunnel. Returns its pid, or -errno. */
static pid_t fork_tunnel(const char *const *words, int socket, int errors, pid_t program)
{
        sigset_t all, before;

        /* dlock-tunnel starts with all signals blocked, and keeps them so. The program's signal handlers therefore
         * never run in it. become_ssh unblocks the signals for ssh. */
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);

        /* This works like fork(2), with two differences that hide the child from the program. The program gets no
         * SIGCHLD when the child ends, and its handlers of pthread_atfork(3) do not run. */
        const pid_t pid = (pid_t)syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);
        if (pid == 0)
                become_tunnel(words, socket, errors, program);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);

        return pid < 0 ? -errno : pid;
}

int tunnel_open(struct tunnel *tunnel, const struct address *address, bool may_share)
{
        _cleanup_close_ int errors = -1, ours = -1, theirs = -1;
        const pid_t program = getpid();
        struct ssh_destination destination = { 0 };
        const char *words[SSH_WORDS_MAX];
        int ends[2];

        /* In a setuid or otherwise privileged program, the user could run any program as "ssh" by setting PATH. */
        if (getauxval(AT_SECURE))
                return -EPERM;
        if (search_program("ssh", (char[PATH_MAX]){ 0 }) < 0)
                return -ENOENT;

        (void)ssh_parse_destination(address->host, &destination); /* tunnel_parse() has checked it */
        ssh_compose_command(&destination, may_share, words);

        errors = memfd_create("dlock-tunnel", MFD_CLOEXEC);
        if (errors < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
                return -errno;
        ours = ends[0];
        theirs = ends[1];

        const pid_t pid = fork_tunnel(words, theirs, errors, program);
        if (pid < 0)
                return pid;

        *tunnel = (struct tunnel){ .pid = pid, .errors = TAKE_FD(errors) };
        return TAKE_FD(ours);
}

/* Waits for dlock-tunnel, and returns the exit status of ssh. If dlock-tunnel was killed, ssh counts as killed. */
static int collect_exit_status(pid_t pid)
{
        int status = WAIT_STATUS_KILLED;

        /* If somebody has stopped dlock-tunnel, waitpid would wait for ever, so let it continue. __WCLONE is needed to
         * wait for a child that has no exit signal. */
        (void)kill(pid, SIGCONT);
        while (waitpid(pid, &status, (int)__WCLONE) < 0 && errno == EINTR) {
        }

        return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL_BASE + SIGKILL;
}

/* The login may work without running "dlockctl relay". Perhaps the shell does not find dlockctl, dlockctl is too old,
 * or sshd forces another command. ssh then passes on the exit status of that command, which may even be 0. */
static bool is_status_of_other_command(int exit_status)
{
        const bool is_from_signal_or_ssh = exit_status >= EXIT_SIGNAL_BASE;
        const bool is_from_relay = exit_status == RELAY_EXIT_NO_NODE;

        return !is_from_signal_or_ssh && !is_from_relay;
}

static enum tunnel_failure read_problem(int errors, char problem[TUNNEL_PROBLEM_BYTES])
{
        char text[ERRORS_BYTES + 1] = "";
        const off_t size = lseek(errors, 0, SEEK_END);

        (void)!pread(errors, text, ERRORS_BYTES, MAX(size - ERRORS_BYTES, (off_t)0));
        return ssh_explain_failure(text, problem);
}

enum tunnel_failure tunnel_end(struct tunnel *tunnel, int socket, char problem[TUNNEL_PROBLEM_BYTES])
{
        enum tunnel_failure failure = TUNNEL_DOWN;

        (void)shutdown(socket, SHUT_RDWR); /* tells dlock-tunnel to end */
        const int exit_status = collect_exit_status(tunnel->pid);
        const bool lacks_relay = is_status_of_other_command(exit_status);

        (void)strcpy(problem, lacks_relay ? "the login did not run \"dlockctl relay\"" : "ssh has ended");

        /* If ssh has succeeded or was killed, its last line explains nothing. It may just be the banner of the host. */
        if (exit_status != 0 && exit_status != EXIT_SIGNAL_BASE + SIGKILL)
                failure = read_problem(tunnel->errors, problem);

        (void)close(tunnel->errors);
        *tunnel = (struct tunnel){ 0 };
        return lacks_relay ? TUNNEL_REFUSED : failure;
}

/* tunnel.c - starts and ends the ssh process of a tunnel. tunnel.h shows the processes.
 *
 * The library keeps one end of a socket pair, and ssh gets the other end as its standard input and output. The standard
 * error of ssh goes to a file in memory. When the tunnel ends, that text and the exit status tell why it failed. */
#include "libdlock/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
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

/* The characters that are harmless in a shell. */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define USER_BYTES 64
/* WORDS_MAX is the room for the arguments of the ssh command. ERRORS_BYTES is how much is read from the end of the
 * standard error of ssh. */
#define WORDS_MAX 32
#define ERRORS_BYTES 4096

/* --- the address. No part of it may become an option of ssh, or a word that a shell would change (Y1) --- */

struct destination {
        char user[USER_BYTES + 1]; /* "": the settings of ssh choose it */
        const char *port;          /* NULL: the settings of ssh choose it */
        struct address address;
};

/* Splits "[user@]host[:port]", and returns false if it is invalid. ssh inserts the user and the host into shell
 * commands such as ProxyCommand. So both may have only characters that are harmless in a shell. */
static bool split_address(const char *text, struct destination *to)
{
        const char *at = strchr(text, '@'), *host = at ? at + 1 : text, *colon = strrchr(host, ':');

        if (at && (at == text || *text == '-' || text + strspn(text, PLAIN) != at || at - text > USER_BYTES))
                return false;
        (void)snprintf(to->user, sizeof(to->user), "%.*s", at ? (int)(at - text) : 0, text);
        to->port = colon && !strchr(colon, ']') ? colon + 1 : NULL;
        /* The default port 1 only lets address_parse accept a host without a port. It is never used. */
        return !host[strspn(host, PLAIN "[]:%")] && address_parse(host, 1, &to->address) &&
               address_is_plain(&to->address);
}

bool tunnel_parse(const char *text, struct address *ret_address)
{
        if (strlen(ADDRESS_SSH_PREFIX) + strlen(text) >= sizeof(ret_address->host) ||
            !split_address(text, &(struct destination){ 0 }))
                return false;
        *ret_address = (struct address){ .kind = ADDRESS_SSH };
        (void)strcpy(ret_address->host, text);
        return true;
}

/* Fills words[] with the command line of ssh, and ends it with NULL.
 *
 * The user's ssh settings could make ssh prompt, change the bytes of the stream, leave a process behind, or hide the
 * reason of a failure. The options here override such settings. SSH_ASKPASS_REQUIRE is set in the environment, so that
 * it also reaches the second ssh that a ProxyJump starts. */
static void compose_command(const struct destination *to, bool may_share, const char **words)
{
        static const char *const options[] = { "-Tax",
                                               "-oBatchMode=yes",
                                               "-oClearAllForwardings=yes",
                                               "-oControlMaster=no",
                                               "-oForkAfterAuthentication=no",
                                               "-oLogLevel=INFO",
                                               "-oPermitLocalCommand=no",
                                               "-oRemoteCommand=none",
                                               "-oSessionType=default",
                                               "-oStdinNull=no" };
        const char *const ending[] = { "--", to->address.host, "dlockctl", "relay", NULL };

        *words++ = "/usr/bin/env";
        *words++ = "SSH_ASKPASS_REQUIRE=never";
        *words++ = "ssh"; /* not the full path: env would take a path that contains '=' for a variable */
        words = mempcpy(words, options, sizeof(options));
        if (!may_share)
                *words++ = "-oControlPath=none";
        if (*to->user) {
                *words++ = "-l";
                *words++ = to->user;
        }
        if (to->port) {
                *words++ = "-p";
                *words++ = to->port;
        }
        (void)memcpy(words, ending, sizeof(ending));
}

/* --- the child processes, which end with the connection or the program (Y2) ---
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

/* Returns when ssh or the program has ended, or the program has shut the socket down. The socket is the standard input
 * of this process. No events are requested for it, because its data is meant for ssh. poll(2) reports a shutdown all
 * the same. WNOWAIT leaves the exit status of ssh for the caller to collect. */
static void wait_for_end(pid_t ssh, pid_t program)
{
        struct pollfd ready[] = { { .fd = STDIN_FILENO }, { .events = POLLIN } };
        struct signalfd_siginfo ignored;
        siginfo_t info = { 0 };
        sigset_t child;

        (void)sigemptyset(&child);
        (void)sigaddset(&child, SIGCHLD);
        ready[1].fd = signalfd(-1, &child, SFD_NONBLOCK);
        /* Ask for a SIGCHLD when the program ends. The kernel also sends it if only the thread that opened the tunnel
         * ends. So the signal just wakes the loop, and getppid() tells whether the program has ended. */
        (void)prctl(PR_SET_PDEATHSIG, SIGCHLD, 0, 0, 0);
        while (ready[1].fd >= 0 && ready[0].revents == 0 && getppid() == program &&
               waitid(P_PID, (id_t)ssh, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0) {
                (void)poll(ready, ARRAY_SIZE(ready), -1);
                (void)!read(ready[1].fd, &ignored, sizeof(ignored));
        }
}

/* The main function of dlock-tunnel. It keeps the socket open until it knows the exit status of ssh, and then exits
 * with that status. */
_Noreturn static void become_tunnel(const char *const *words, int socket, int errors, pid_t program)
{
        pid_t self = getpid(), ssh;
        /* As a status of waitpid(2), this value means "killed by SIGKILL". It stays if ssh cannot be forked. */
        int status = SIGKILL;

        (void)setsid();
        (void)prctl(PR_SET_NAME, "dlock-tunnel", 0, 0, 0);
        /* The processes that ssh leaves behind become children of dlock-tunnel, which waits for them below. */
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
        (void)signal(SIGCHLD, SIG_DFL);
        /* If the program had closed its standard files, the descriptors "socket" and "errors" may be 0, 1 or 2. Move
         * them away first, so that dup2 does not overwrite them. */
        socket = fcntl(socket, F_DUPFD, STDERR_FILENO + 1);
        errors = fcntl(errors, F_DUPFD, STDERR_FILENO + 1);
        /* If dup2 fails, exit with a status that tunnel_end takes for TUNNEL_DOWN, so the library may try again. */
        for (int fd = 0; fd <= STDERR_FILENO; fd++)
                if (dup2(fd == STDERR_FILENO ? errors : socket, fd) < 0)
                        _exit(RELAY_EXIT_NO_NODE);
        closefrom(STDERR_FILENO + 1);
        ssh = _Fork();
        if (ssh == 0)
                become_ssh(words, self);
        if (ssh > 0) {
                /* become_ssh also creates the process group. But the child may not have got that far when the kill
                 * below needs the group. */
                (void)setpgid(ssh, ssh);
                wait_for_end(ssh, program);
                /* Kill the whole process group, which includes the processes of a ProxyCommand. */
                (void)kill(-ssh, SIGKILL);
                (void)waitpid(ssh, &status, 0);
                while (waitpid(-ssh, NULL, 0) > 0) {
                }
        }
        /* If ssh has used the shared connection of a ControlMaster, the master process may still have a copy of the
         * socket. Just closing this descriptor would then not end the connection, but shutdown does. */
        (void)shutdown(STDIN_FILENO, SHUT_RDWR);
        _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

int tunnel_open(struct tunnel *tunnel, const struct address *address, bool may_share)
{
        _cleanup_close_ int errors = -1, ours = -1, theirs = -1;
        struct destination to = { 0 };
        const char *words[WORDS_MAX];
        pid_t program = getpid(), pid;
        sigset_t all, before;
        int ends[2];

        /* In a setuid or otherwise privileged program, the user could run any program as "ssh" by setting PATH. */
        if (getauxval(AT_SECURE))
                return -EPERM;
        if (search_program("ssh", (char[PATH_MAX]){ 0 }) < 0)
                return -ENOENT;
        (void)split_address(address->host, &to);
        compose_command(&to, may_share, words);
        errors = memfd_create("dlock-tunnel", MFD_CLOEXEC);
        if (errors < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
                return -errno;
        ours = ends[0];
        theirs = ends[1];
        /* dlock-tunnel starts with all signals blocked, and keeps them so. The program's signal handlers therefore
         * never run in it. become_ssh unblocks the signals for ssh. */
        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, &before);
        /* This works like fork(2), with two differences that hide the child from the program. The program gets no
         * SIGCHLD when the child ends, and its handlers of pthread_atfork(3) do not run. */
        pid = (pid_t)syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);
        if (pid == 0)
                become_tunnel(words, theirs, errors, program);
        (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (pid < 0)
                return -errno;
        *tunnel = (struct tunnel){ .pid = pid, .errors = TAKE_FD(errors) };
        return TAKE_FD(ours);
}

/* --- the end --- */

/* ssh exits with 255 if the host is down, if the login was dropped, and if it was refused. Only its error message tells
 * these cases apart. The first row that matches counts. */
static const struct reason {
        const char *words;
        enum tunnel_failure failure;
} reasons[] = {
        { "Permission denied (", TUNNEL_REFUSED },
        { "Host key verification failed", TUNNEL_REFUSED },
        { "Too many authentication failures", TUNNEL_REFUSED },
        { "bad configuration options", TUNNEL_REFUSED },
        { "Bad owner or permissions", TUNNEL_REFUSED },
        { "Unable to negotiate", TUNNEL_REFUSED },
        /* Behind a ProxyJump, ssh also prints "Connection closed by" after each of the next three messages. So their
         * rows must come before the row for "Connection closed by". */
        { "Could not resolve hostname", TUNNEL_DOWN },
        { "connect to host", TUNNEL_DOWN },
        { "open failed", TUNNEL_DOWN },
        { "Connection closed by", TUNNEL_DROPPED },
        { "Connection reset by", TUNNEL_DROPPED },
        { "during banner exchange", TUNNEL_DROPPED },
};

/* Returns the first row whose words are in the text, or NULL. */
static const struct reason *find_reason(const char *text)
{
        for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
                if (strstr(text, reasons[i].words))
                        return &reasons[i];
        return NULL;
}

/* Reads the standard error of ssh, and copies one line of it into the buffer "problem". The first row of reasons[] that
 * matches anywhere in the text decides the result, and the last line with that row's words is copied. If no row
 * matches, the last line of the text is copied. If ssh has printed nothing, the buffer keeps its text. */
static enum tunnel_failure read_problem(int errors, char problem[TUNNEL_PROBLEM_BYTES])
{
        char text[ERRORS_BYTES + 1] = "", *rest = text;

        (void)!pread(errors, text, ERRORS_BYTES, MAX(lseek(errors, 0, SEEK_END) - ERRORS_BYTES, (off_t)0));
        const struct reason *reason = find_reason(text);
        for (const char *line; (line = strtok_r(rest, "\r\n", &rest));)
                if (!reason || strstr(line, reason->words))
                        (void)snprintf(problem, TUNNEL_PROBLEM_BYTES, "%s", line);
        for (char *letter = problem; *letter; letter++)
                if (*letter < ' ' || *letter > '~')
                        *letter = '?';
        return reason ? reason->failure : TUNNEL_DOWN;
}

enum tunnel_failure tunnel_end(struct tunnel *tunnel, int socket, char problem[TUNNEL_PROBLEM_BYTES])
{
        enum tunnel_failure failure = TUNNEL_DOWN;
        int status = SIGKILL;

        (void)shutdown(socket, SHUT_RDWR);
        /* If somebody has stopped dlock-tunnel, waitpid would wait for ever, so let it continue. __WCLONE is needed to
         * wait for a child that has no exit signal. */
        (void)kill(tunnel->pid, SIGCONT);
        while (waitpid(tunnel->pid, &status, (int)__WCLONE) < 0 && errno == EINTR) {
        }
        /* The login may have worked without running "dlockctl relay". Perhaps the shell did not find
         * dlockctl, dlockctl is too old, or sshd forces another command.
         *
         * ssh passes on the exit status of the remote command. Two kinds of status have another explanation. The relay
         * exits with RELAY_EXIT_NO_NODE if its node is gone. A status from 128 up comes from a signal or from ssh
         * itself. Any status but these sets lacks_relay, even 0. */
        bool lacks_relay = WIFEXITED(status) && WEXITSTATUS(status) < 128 && WEXITSTATUS(status) != RELAY_EXIT_NO_NODE;
        (void)strcpy(problem, lacks_relay ? "the login did not run \"dlockctl relay\"" : "ssh has ended");
        /* If ssh has succeeded or was killed, its last line explains nothing. It may just be the banner of the host.
         * dlock-tunnel exits with 128 + SIGKILL if ssh was killed. */
        if (WIFEXITED(status) && WEXITSTATUS(status) != 0 && WEXITSTATUS(status) != 128 + SIGKILL)
                failure = read_problem(tunnel->errors, problem);
        (void)close(tunnel->errors);
        *tunnel = (struct tunnel){ 0 };
        return lacks_relay ? TUNNEL_REFUSED : failure;
}

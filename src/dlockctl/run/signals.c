/* signals.c - signals from outside: one that is sent once reaches the command once.
 *
 * timeout(1) and shells signal a process group, systemd all processes of a service. Then the command has the signal
 * already, and must not get it from the parent, too: terraform, say, cleans up at the first SIGTERM and abandons
 * everything at the second. The kernel does not tell the parent who else got a signal. So there is a signal probe, a
 * process that does nothing else, in the command's group and in its scope or service: what has reached the signal probe
 * has reached the command. */
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "signals.h"

#define PROBE_NAME "dlock-canary"
/* The pause in which the sender can signal the next process, and the signal probe can wake up. */
#define SETTLE_MS 5
/* An extra pause if /proc does not show whether the sender is still busy. */
#define SETTLE_HIDDEN_MS 100
/* The wait for a busy process ends after this time, because it may never become idle. */
#define SETTLE_MS_MAX 500
/* An older signal at the probe is unrelated to the present one. */
#define SAME_SIGNAL_MS 2000

/* A signal that was ignored when this process started is ignored by the command, too. */
static bool is_ignored(int number)
{
        struct sigaction action;

        return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

/* Blocks all signals before the guardian is forked. It keeps them blocked, because nothing may stop it: neither ^Z
 * while it leaves the process group ("fg" would not continue it), nor its own messages under "stty tostop". */
void signals_block(struct run_plan *plan)
{
        sigset_t all;

        (void)sigfillset(&all);
        (void)sigprocmask(SIG_BLOCK, &all, &plan->mask);
        /* dlockctl needs SIGCHLD to wait for its children. The command gets the former setting back. */
        plan->ignores_child = is_ignored(SIGCHLD);
        (void)signal(SIGCHLD, SIG_DFL);
}

/* The signals of job control stop and continue this process like any other. */
int signals_open(const struct run_plan *plan)
{
        static const int left_alone[] = { SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT };
        sigset_t set, blocked;

        (void)sigfillset(&set);
        for (size_t i = 0; i < ARRAY_SIZE(left_alone); i++)
                (void)sigdelset(&set, left_alone[i]);
        (void)sigorset(&blocked, &set, &plan->mask);
        (void)sigprocmask(SIG_SETMASK, &blocked, NULL);
        return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* --- the signal probe --- */

/* Hides the probe from "pkill dlockctl", also with -f, because that signal does not reach the command. */
static void change_name(const struct run_plan *plan)
{
        char *begin = program_invocation_name, *end = begin;

        (void)prctl(PR_SET_NAME, PROBE_NAME, 0, 0, 0);
        for (char **word = plan->command; *word; word++)
                end = *word + strlen(*word);
        if (end <= begin)
                return;
        const size_t size = (size_t)(end - begin);

        /* The words of the command are the end of argv, so this overwrites the whole command line. */
        (void)memset(begin, 0, size);
        (void)memcpy(begin, PROBE_NAME, MIN(size, sizeof(PROBE_NAME)) - 1);
}

_Noreturn static void run_signal_probe(const struct run_plan *plan)
{
        sigset_t all;

        (void)sigfillset(&all);
        (void)sigprocmask(SIG_SETMASK, &all, NULL);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
        if (getppid() != plan->parent)
                _exit(0);
        change_name(plan);
        (void)close_range(0, ~0U, 0);
        (void)!chdir("/");
        for (;;) {
                int number = sigwaitinfo(&all, NULL);

                if (number > 0)
                        atomic_store(&plan->shared->probe_ms[number], clock_boottime_ms());
        }
}

void signals_start_probe(struct run_plan *plan)
{
        plan->signal_probe = fork();
        if (plan->signal_probe == 0)
                run_signal_probe(plan);
}

void signals_end_probe(struct run_plan *plan)
{
        if (plan->signal_probe <= 0)
                return;
        (void)kill(plan->signal_probe, SIGKILL);
        (void)waitpid(plan->signal_probe, NULL, 0);
        plan->signal_probe = 0;
}

/* --- passing on --- */

/* With ProtectProc=, /proc hides the processes of other users. Then nothing shows whether the sender is still busy. */
static bool is_hidden_in_proc(pid_t pid)
{
        char path[32];

        (void)snprintf(path, sizeof(path), "/proc/%d", pid);
        return pid > 0 && access(path, F_OK) < 0 && (kill(pid, 0) == 0 || errno == EPERM);
}

/* Waits until the sender and the probe are idle. Then all signals are sent, and the probe has noted them. */
static void wait_for_sender(const struct run_plan *plan, pid_t sender, uint64_t end_ms)
{
        if (is_hidden_in_proc(sender))
                (void)poll(NULL, 0, SETTLE_HIDDEN_MS);
        do
                (void)poll(NULL, 0, SETTLE_MS);
        while ((tree_is_busy(sender) || tree_is_busy(plan->signal_probe)) && clock_boottime_ms() < end_ms);
}

/* The guardian hears of each signal, because it must know when the run is told to end. of_group says that the probe got
 * the signal too. The guardian decides by that whether the command still needs it. */
static void forward_signal(const struct signals *signals, int number, uint32_t count)
{
        uint64_t probe_ms = atomic_exchange(&signals->plan->shared->probe_ms[number], 0);
        const struct run_order order = { .number = number,
                                         .of_group = probe_ms > 0 && probe_ms + SAME_SIGNAL_MS >= clock_boottime_ms() };

        /* As in the kernel, pending signals of one number merge, except real-time signals. */
        for (uint32_t i = 0; i < (number < SIGRTMIN ? 1 : count); i++)
                (void)send(signals->guardian_fd, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
}

static bool ends_by_default(int number)
{
        return number != SIGURG && number != SIGWINCH;
}

/* True: the command had not begun, and now never will. */
static bool withdraw_run(struct run_shared *shared)
{
        enum run_phase asking = RUN_ASKING;

        return atomic_compare_exchange_strong(&shared->phase, &asking, RUN_WITHDRAWN);
}

int signals_take(struct signals *signals)
{
        struct run_shared *shared = signals->plan->shared;
        uint32_t counts[SIGNALS_COUNT] = { 0 };
        uint64_t end_ms = clock_boottime_ms() + SETTLE_MS_MAX;
        struct signalfd_siginfo info;

        while (read(signals->fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
                int number = (int)info.ssi_signo;

                if (is_ignored(number) || number == SIGCHLD)
                        continue;
                if (number == SIGINT && info.ssi_code == SI_KERNEL)
                        signals->interrupted = true;
                if (ends_by_default(number) && withdraw_run(shared))
                        return 128 + number;
                if (signals->guardian_fd < 0 || atomic_load(&shared->phase) < RUN_HELD)
                        continue;
                atomic_store(&shared->passing_on, true);
                counts[number]++;
                if (clock_boottime_ms() < end_ms)
                        wait_for_sender(signals->plan, (pid_t)info.ssi_pid, end_ms);
        }
        for (int number = 1; number < SIGNALS_COUNT; number++)
                if (counts[number] > 0)
                        forward_signal(signals, number, counts[number]);
        atomic_store(&shared->passing_on, false);
        return 0;
}

void signals_wait_for_parent(const struct run_plan *plan, uint64_t end_ms)
{
        end_ms = MIN(end_ms, clock_boottime_ms() + SETTLE_MS_MAX);
        /* A parent with a signal is busy, sets passing_on, and then sleeps in wait_for_sender(). If the flag were read
         * first, the parent could set it and fall asleep between the two tests, and both would be false. */
        while ((tree_is_busy(plan->parent) || atomic_load(&plan->shared->passing_on)) && clock_boottime_ms() < end_ms)
                (void)poll(NULL, 0, 1);
}

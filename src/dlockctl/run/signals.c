#include "signals.h"

#include <poll.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/os/clock.h"
#include "signal_probe.h"

/* The pause in which the sender can signal the next process, and the signal probe can wake up. */
#define SETTLE_MS 5
/* An extra pause if /proc does not show whether the sender is still busy. */
#define SETTLE_HIDDEN_MS 100
/* The wait for a busy process ends after this time, because it may never become idle. */
#define SETTLE_MS_MAX 500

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

/* --- passing on --- */

/* With ProtectProc=, /proc hides the processes of other users. Then nothing shows whether the sender is still busy. */
static bool is_hidden_in_proc(pid_t pid)
{
        char path[32];

        (void)snprintf(path, sizeof(path), "/proc/%d", pid);
        if (pid <= 0 || access(path, F_OK) == 0)
                return false;
        /* Signal 0 only tests whether the process exists. */
        return kill(pid, 0) == 0 || errno == EPERM;
}

/* Waits until the sender and the probe are idle. Then all signals are sent, and the probe has noted them. */
static void wait_for_sender(const struct run_plan *plan, pid_t sender, uint64_t end_ms)
{
        if (is_hidden_in_proc(sender))
                (void)poll(NULL, 0, (int)MIN(time_between(clock_boottime_ms(), end_ms), (uint64_t)SETTLE_HIDDEN_MS));
        do
                (void)poll(NULL, 0, SETTLE_MS);
        while ((tree_is_busy(sender) || tree_is_busy(plan->signal_probe)) && clock_boottime_ms() < end_ms);
}

/* The guardian hears of each signal, because it must know when the run is told to end. of_group says that the probe got
 * the signal too. The guardian decides by that whether the command still needs it. */
static void forward_signal(const struct signals *signals, int number, uint32_t count)
{
        const bool has_reached_probe = signal_probe_take(signals->plan, number);
        const struct run_order order = { .number = number, .of_group = has_reached_probe };

        /* As in the kernel, pending signals of one number merge, except real-time signals. */
        if (number < SIGRTMIN)
                count = 1;
        for (uint32_t i = 0; i < count; i++)
                pair_send(signals->guardian_fd, &order, sizeof(order), MSG_DONTWAIT);
}

static bool ends_by_default(int number)
{
        return number != SIGURG && number != SIGWINCH;
}

/* Returns true if the command had not begun, and now never will. The guardian changes the same phase before it starts
 * the command, so the first of the two wins. */
static bool withdraw_run(struct run_shared *shared)
{
        enum run_phase asking = RUN_ASKING;

        return atomic_compare_exchange_strong(&shared->phase, &asking, RUN_WITHDRAWN);
}

/* Returns false if no signal is left that the command could care about. */
static bool read_signal(const struct signals *signals, struct signalfd_siginfo *ret_info)
{
        while (read(signals->fd, ret_info, sizeof(*ret_info)) == (ssize_t)sizeof(*ret_info)) {
                const int number = (int)ret_info->ssi_signo;

                if (!is_ignored(number) && number != SIGCHLD)
                        return true;
        }
        return false;
}

static bool can_forward(const struct signals *signals)
{
        const bool has_command_begun = atomic_load(&signals->plan->shared->phase) >= RUN_HELD;

        return signals->guardian_fd >= 0 && has_command_begun;
}

/* The signals that are read, and wait until it is clear who else has got them. */
struct batch {
        uint32_t counts[SIGNALS_COUNT]; /* by their number */
        uint64_t end_ms;                /* all waits for their senders end at this time */
};

static void add_to_batch(const struct run_plan *plan, struct batch *batch, const struct signalfd_siginfo *info)
{
        atomic_store(&plan->shared->passing_on, true); /* for signals_wait_for_parent() */
        batch->counts[info->ssi_signo]++;
        /* If the guardian hangs, no sender may delay the parent's kill (ADD-ONS.md T26). */
        if (atomic_load(&plan->shared->phase) == RUN_HELD)
                batch->end_ms = MIN(batch->end_ms, run_take_over_at_ms(plan));
        if (clock_boottime_ms() < batch->end_ms)
                wait_for_sender(plan, (pid_t)info->ssi_pid, batch->end_ms);
}

static void forward_batch(const struct signals *signals, const struct batch *batch)
{
        for (int number = 1; number < SIGNALS_COUNT; number++)
                if (batch->counts[number] > 0)
                        forward_signal(signals, number, batch->counts[number]);
        atomic_store(&signals->plan->shared->passing_on, false);
}

int signals_take(struct signals *signals)
{
        struct batch batch = { .end_ms = clock_boottime_ms() + SETTLE_MS_MAX };
        struct signalfd_siginfo info;

        while (read_signal(signals, &info)) {
                const int number = (int)info.ssi_signo;

                if (number == SIGINT && info.ssi_code == SI_KERNEL)
                        signals->interrupted = true;
                if (ends_by_default(number)) {
                        const bool is_withdrawn = withdraw_run(signals->plan->shared);

                        if (is_withdrawn)
                                return 128 + number; /* as a shell would report it */
                }
                if (can_forward(signals))
                        add_to_batch(signals->plan, &batch, &info);
        }
        forward_batch(signals, &batch);
        return 0;
}

void signals_stop_forwarding(struct signals *signals)
{
        signals->guardian_fd = -1;
}

/* --- in the guardian --- */

void signals_wait_for_parent(const struct run_plan *plan, uint64_t end_ms)
{
        end_ms = MIN(end_ms, clock_boottime_ms() + SETTLE_MS_MAX);
        /* A parent with a signal is busy, sets passing_on, and then sleeps in wait_for_sender(). If the flag were read
         * first, the parent could set it and fall asleep between the two tests, and both would be false. */
        while ((tree_is_busy(plan->parent) || atomic_load(&plan->shared->passing_on)) && clock_boottime_ms() < end_ms)
                (void)poll(NULL, 0, 1);
}

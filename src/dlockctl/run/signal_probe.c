#include "signal_probe.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dlockctl/title.h"

/* An older signal at the probe is unrelated to the present one. */
#define SAME_SIGNAL_MS 2000

_Noreturn static void run_signal_probe(const struct run_plan *plan)
{
        sigset_t all;

        (void)sigfillset(&all);
        (void)sigprocmask(SIG_SETMASK, &all, NULL);
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
        if (getppid() != plan->parent)
                _exit(0);
        /* The signal of "pkill dlockctl" does not reach the command, so it must not reach the probe. */
        title_set("dlock-canary");
        (void)close_range(0, ~0U, 0);
        (void)!chdir("/");
        for (;;) {
                int number = sigwaitinfo(&all, NULL);

                if (number > 0)
                        atomic_store(&plan->shared->probe_ms[number], clock_boottime_ms());
        }
}

void signal_probe_start(struct run_plan *plan)
{
        plan->signal_probe = fork();
        if (plan->signal_probe == 0)
                run_signal_probe(plan);
}

void signal_probe_end(struct run_plan *plan)
{
        if (plan->signal_probe <= 0)
                return;
        (void)kill(plan->signal_probe, SIGKILL);
        (void)waitpid(plan->signal_probe, NULL, 0);
        plan->signal_probe = 0;
}

bool signal_probe_take(const struct run_plan *plan, int number)
{
        const uint64_t noted_at_ms = atomic_exchange(&plan->shared->probe_ms[number], 0);

        return noted_at_ms > 0 && noted_at_ms + SAME_SIGNAL_MS >= clock_boottime_ms();
}

#include "signal_probe.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROBE_NAME "dlock-canary"
/* An older signal at the probe is unrelated to the present one. */
#define SAME_SIGNAL_MS 2000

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

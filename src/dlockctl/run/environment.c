/* environment.c - sets the environment variables of the command of "dlockctl run".
 *
 * The guardian calls environment_prepare(), and then forks the process of the command, which waits before its exec.
 * Two values are known only after the fork: the pid of that process, and the latest deadline of the lease. So the
 * strings of these variables lie in shared memory, and go to putenv(3), which does not copy them. They are just "NAME="
 * until environment_complete() writes the values, which the waiting process then sees too. */
#include <inttypes.h>
#include <stdlib.h>

#include "run.h"

/* In these variables, systemd names the process that its sockets and its watchdog are for. If that is the parent, they
 * must name the command instead. environment_complete() adds its pid later. */
static void pass_on_pid_variables(const struct run_plan *plan)
{
        static const char *const names[] = { "LISTEN_PID", "WATCHDOG_PID", "SYSTEMD_EXEC_PID" };

        for (size_t i = 0; i < PID_VARIABLES; i++) {
                const char *value = getenv(names[i]);

                if (!value || strcmp(value, phrase("%d", plan->parent)) != 0)
                        continue;
                (void)snprintf(plan->shared->pid_variables[i], sizeof(plan->shared->pid_variables[i]), "%s=", names[i]);
                (void)putenv(plan->shared->pid_variables[i]);
        }
        /* LISTEN_PIDFDID goes with LISTEN_PID, and would still name the parent. sd_listen_fds(3) works without it. */
        if (*plan->shared->pid_variables[0])
                (void)unsetenv("LISTEN_PIDFDID");
}

int environment_prepare(const struct run_plan *plan)
{
        const char *lock, *token = phrase("%" PRIu64, atomic_load(&plan->shared->token));
        char *held = phrase("%s", getenv("DLOCK_HELD") ?: "");

        /* DLOCK_HELD has one pair on each line, the innermost last. Names contain no line ends. */
        for (size_t i = 0; (lock = terms_lock_of(&plan->terms, plan->lock, i)); i++)
                phrase_join(&held, "\n", phrase("%s %s", token, lock));
        (void)strcpy(plan->shared->deadline_variable, "DLOCK_DEADLINE_BOOTTIME_NS=");
        if (setenv("DLOCK_NAME", plan->lock, 1) < 0 || setenv("DLOCK_TOKEN", token, 1) < 0 ||
            setenv("DLOCK_HELD", held, 1) < 0 || putenv(plan->shared->deadline_variable) != 0)
                return -ENOMEM;
        if (run_is_job(plan) && setenv(RUN_JOB_TTL, phrase("%" PRIu32, plan->times.ttl_ms), 1) < 0)
                return -ENOMEM;
        pass_on_pid_variables(plan);
        return 0;
}

void environment_complete(struct run_shared *shared, pid_t pid, uint64_t deadline_ms)
{
        (void)snprintf(shared->deadline_variable, sizeof(shared->deadline_variable),
                       "DLOCK_DEADLINE_BOOTTIME_NS=%" PRIu64 "000000", deadline_ms);
        for (size_t i = 0; i < PID_VARIABLES; i++)
                if (*shared->pid_variables[i])
                        (void)sprintf(strchr(shared->pid_variables[i], '=') + 1, "%d", pid);
}

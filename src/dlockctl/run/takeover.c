#include "takeover.h"

#include <poll.h>

#include "base/message.h"
#include "base/os/clock.h"
#include "signal_probe.h"

/* A process that has not ended so long after SIGKILL cannot be killed. */
#define KILL_WAIT_MS 2000
#define NO_GRACE 0

enum stop_state {
        STOP_IN_GRACE, /* the processes may still end by themselves */
        STOP_KILLING,
        STOP_OVERDUE, /* they still get SIGKILL, and the user was told that this has not helped */
};

/* Returns UINT64_MAX if the guardian has not got as far as to start the command. */
static uint64_t get_deadline_ms(const struct run_plan *plan)
{
        const uint64_t deadline_ms = atomic_load(&plan->shared->deadline_ms);

        return deadline_ms != 0 ? deadline_ms : UINT64_MAX;
}

/* Reaps the processes that have ended, and returns true if none is left. */
static bool reap_all(const struct takeover *takeover)
{
        int ignored_status;

        (void)tree_reap(takeover->tree, takeover->guardian_pid, &ignored_status);
        return tree_is_empty(takeover->tree) && cgroup_is_empty(run_cgroup(takeover->plan));
}

static void wait_for_signal(struct signals *signals, uint32_t timeout_ms)
{
        struct pollfd ready = { .fd = signals->fd, .events = POLLIN };

        (void)poll(&ready, 1, (int)timeout_ms);
        (void)signals_take(signals);
}

static void warn_of_survivors(const struct run_plan *plan)
{
        (void)tool_fail_explained(0, MESSAGE_PROCESSES_LEFT,
                                  "%s: the lock has expired, but some processes that %s started cannot be killed",
                                  plan->label, plan->command[0]);
}

/* Sends SIGTERM, and SIGKILL at the end of the grace. The SIGKILL comes sooner if only margin_ms is left until the
 * deadline. It is repeated, because it may miss a process that is just being forked. */
static void stop_all(const struct takeover *takeover, uint64_t grace_end_ms)
{
        const struct run_plan *plan = takeover->plan;
        const uint64_t deadline_ms = get_deadline_ms(plan);
        const uint64_t kill_at_ms = MIN(grace_end_ms, deadline_ms - plan->times.margin_ms);
        enum stop_state state = STOP_IN_GRACE;
        uint64_t overdue_at_ms = UINT64_MAX;
        uint32_t pause_ms = 0;

        if (grace_end_ms > clock_boottime_ms())
                (void)tree_signal(takeover->tree, SIGTERM);
        for (;;) {
                const uint64_t now_ms = clock_boottime_ms();

                if (reap_all(takeover))
                        return;
                if (state == STOP_IN_GRACE && now_ms >= kill_at_ms) {
                        state = STOP_KILLING;
                        overdue_at_ms = MAX(deadline_ms, now_ms + KILL_WAIT_MS);
                }
                if (state != STOP_IN_GRACE) {
                        cgroup_kill(run_cgroup(plan));
                        tree_kill(takeover->tree);
                }
                if (state == STOP_KILLING && now_ms >= overdue_at_ms) {
                        state = STOP_OVERDUE;
                        warn_of_survivors(plan);
                }
                pause_ms = run_next_kill_pause_ms(pause_ms);
                wait_for_signal(takeover->signals, pause_ms);
        }
}

static void end_command(const struct takeover *takeover, uint32_t grace_ms)
{
        /* The tree is empty when this process has no children. So its other child, the signal probe, must end first. */
        signal_probe_end(takeover->plan);
        signals_stop_forwarding(takeover->signals);
        stop_all(takeover, clock_boottime_ms() + grace_ms);
        atomic_store(&takeover->plan->shared->phase, RUN_OVER);
        cgroup_remove(run_cgroup(takeover->plan));
}

int takeover_from_hung_guardian(const struct takeover *takeover)
{
        const struct run_plan *plan = takeover->plan;
        const char *cause = " because dlockctl's guardian process hung or was paused";

        end_command(takeover, NO_GRACE);
        /* The lease is at its end, so no release is sent. This phase keeps the watcher from sending one. */
        atomic_store(&plan->shared->phase, RUN_RELEASED);
        /* If the kernel has refused a kill, the guardian may have failed for that reason, and need not have hung. */
        if (takeover->tree->was_refused)
                cause = "";
        if (atomic_load(&plan->shared->has_code))
                return tool_fail(atomic_load(&plan->shared->code), "%s: %s had ended, and then the lock was lost%s",
                                 plan->label, plan->command[0], cause);
        return tool_fail_explained(LEASE_EXIT_LOST, MESSAGE_LOCK_LOST, "%s: the lock was lost%s; %s", plan->label,
                                   cause, run_describe_stop(plan, takeover->tree));
}

/* What the death of the guardian has meant for the command. */
struct damage {
        int exit_status;
        const char *text;
};

static struct damage assess_damage(const struct takeover *takeover, enum run_phase phase_at_death)
{
        const struct run_plan *plan = takeover->plan;

        /* The command had ended already, so its own exit status counts. */
        if (atomic_load(&plan->shared->has_code)) {
                const char *text = phase_at_death == RUN_KEPT ? "--hold-at-least was not over"
                                                              : phrase("%s had ended", plan->command[0]);

                return (struct damage){ .exit_status = atomic_load(&plan->shared->code), .text = text };
        }
        /* The guardian sets RUN_HELD just before the start, and may have died before it could report that. */
        if (takeover->has_command_started || phase_at_death == RUN_HELD)
                return (struct damage){ .exit_status = LEASE_EXIT_LOST,
                                        .text = run_describe_stop(plan, takeover->tree) };
        return (struct damage){ .exit_status = LEASE_EXIT_UNKNOWN, .text = "nothing was run" };
}

int takeover_from_dead_guardian(const struct takeover *takeover)
{
        const struct run_plan *plan = takeover->plan;
        const enum run_phase phase_at_death = atomic_load(&plan->shared->phase);
        char reason[ERROR_BYTES];

        end_command(takeover, plan->times.grace_ms);

        const struct damage damage = assess_damage(takeover, phase_at_death);
        const bool is_released = run_give_back(plan, reason, sizeof(reason));

        atomic_store(&plan->shared->phase, RUN_RELEASED);
        if (is_released)
                return tool_fail(damage.exit_status,
                                 "%s: dlockctl's guardian process was killed: %s, and the lock was released",
                                 plan->label, damage.text);
        return tool_fail(damage.exit_status,
                         "%s: dlockctl's guardian process was killed: %s; the lease expires within %s: %s", plan->label,
                         damage.text, words_duration(plan->times.ttl_ms), reason);
}

#include "child.h"

#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* For tree_note_signal(). */
#define ALL_GROUPS 0

int child_init(struct child *child, const struct run_plan *plan, const struct tree *parents_tree)
{
        *child = (struct child){ .plan = plan, .state = CHILD_NOT_BEGUN };
        return tree_begin_below(&child->tree, parents_tree);
}

/* --- the beginning --- */

/* Moves the guardian into a session of its own, to protect a script that has called dlockctl.
 *
 * The command runs in the script's process group. While the guardian is in another group of the same session, the
 * kernel takes it for the shell that controls the script's group. When the command ends, that tie breaks, and the group
 * may become "orphaned". If one of its processes is stopped at that moment, all of them get SIGHUP. From another
 * session, there is no such tie. */
static void leave_session(const struct run_plan *plan)
{
        /* setsid(2) refuses the leader of a group, which the guardian is. So it joins the script's group first. */
        if (!plan->shares_group || setpgid(0, plan->group) < 0)
                return;
        if (setsid() < 0)
                (void)setpgid(0, 0); /* back into a group of its own */
}

int child_fork(struct child *child)
{
        const struct run_plan *plan = child->plan;
        const struct spawn command = {
                .file = plan->program,
                .argv = plan->command,
                .mask = &plan->mask,
                .ignores_child = plan->ignores_child,
                .group = plan->group,
                .cgroup = run_cgroup(plan),
                .output = -1, /* it inherits standard input and output */
        };
        int r = environment_prepare(plan);

        if (r < 0)
                return r;
        r = spawn_prepare(&command, &child->process);
        if (r < 0)
                return r;
        leave_session(plan);
        return 0;
}

void child_begin(struct child *child)
{
        spawn_begin(&child->process);
        child->state = CHILD_RUNNING;
}

void child_abandon(struct child *child)
{
        spawn_abandon(&child->process);
}

/* --- the end --- */

bool child_reap(struct child *child)
{
        int wait_status;

        if (!tree_reap(&child->tree, child->process.pid, &wait_status))
                return false;
        /* Once the command is reaped, a process that it has left behind can get its number. */
        if (child->state == CHILD_ENDED)
                return false;

        child->state = CHILD_ENDED;
        child->exec_error = spawn_get_problem(&child->process);
        child->end_signal = WIFSIGNALED(wait_status) ? WTERMSIG(wait_status) : 0;
        child->exit_status = WIFSIGNALED(wait_status) ? 128 + child->end_signal : WEXITSTATUS(wait_status);
        return true;
}

bool child_is_all_gone(struct child *child)
{
        return tree_is_empty(&child->tree) && cgroup_is_empty(run_cgroup(child->plan));
}

/* --- signals --- */

/* The guardian blocks all signals, so they stay pending. Returns true if this one was pending, and clears it. */
static bool take_pending_signal(int number)
{
        sigset_t set;

        (void)sigemptyset(&set);
        (void)sigaddset(&set, number);
        return sigtimedwait(&set, NULL, &(struct timespec){ 0 }) == number;
}

/* Some programs abandon their cleanup at a second SIGTERM, so a signal must reach the command only once. Two facts show
 * whom the sender has reached. order->of_group says that the parent's whole process group got the signal. And the
 * guardian, which is in another group, may have it pending:
 *
 *     sender     of_group   pending here   the command has it
 *     kill PID   no                        no
 *     ^C         yes        no             yes, unless it has left the group
 *     systemd    yes        yes            yes, like all processes */
void child_forward_signal(struct child *child, const struct run_order *order)
{
        const bool reached_all = take_pending_signal(order->number) && order->of_group;

        if (child->state == CHILD_NOT_BEGUN)
                return;
        /* Note which processes have this SIGTERM, so that a later stop does not send them a second one. */
        if (order->of_group && order->number == SIGTERM)
                tree_note_signal(&child->tree, SIGTERM, reached_all ? ALL_GROUPS : child->plan->group);
        const bool reached_by_group = order->of_group && getpgid(child->process.pid) == child->plan->group;

        if (child->state == CHILD_RUNNING && !reached_all && !reached_by_group)
                (void)kill(child->process.pid, order->number);
}

void child_terminate_all(struct child *child)
{
        (void)tree_signal(&child->tree, SIGTERM);
}

void child_run_on_lost(struct child *child)
{
        char *argv[] = { "/bin/sh", "-c", phrase("%s", child->plan->options->on_lost), NULL };
        const struct spawn command = {
                .argv = argv, .mask = &child->plan->mask, .group = getpgrp(), .cgroup = "", .output = STDERR_FILENO
        };
        pid_t pid;

        (void)setenv("DLOCK_PID", phrase("%d", child->process.pid), 1);
        if (spawn(&command, &pid) < 0)
                child_terminate_all(child);
}

void child_kill_all(struct child *child)
{
        cgroup_kill(run_cgroup(child->plan));
        tree_kill(&child->tree);
        /* The command must die even on a host that is short of resources (ADD-ONS.md T23). tree_kill() needs memory and
         * the kernel's lists of children, and this kill works without them. */
        if (child->state != CHILD_ENDED)
                (void)kill(child->process.pid, SIGKILL);
}

/* supervise.c - runs the command while the guardian holds the lock. Begin with guardian_supervise().
 *
 * start_command() forks the command, and lets it begin when the parent agrees. supervise_command() then waits until all
 * of its processes have ended, and stops them if it must. guardian->stage says how far that has got:
 *
 *     STAGE_RUNNING    The processes are left alone.
 *     STAGE_STOPPING   They were told to end: the lock is lost, the parent is gone, or they outlive the command.
 *     STAGE_KILLING    They get SIGKILL, because their time to end is over.
 *     STAGE_KEEPING    No process is left, but the lock is kept for --hold-at-least.
 *
 * While the guardian waits, dlock_process() renews the lease. If the renewals fail, the hold counts as lost so early
 * that the command is dead before the deadline:
 *
 *     SIGTERM --- times.grace_ms ---> SIGKILL --- times.margin_ms ---> deadline
 *
 * If the guardian dies or hangs, the parent kills the command. If both do, a third process does it: the watcher. For
 * these two, the guardian publishes the deadline and its progress (the phase) in plan->shared. */
#include <stdlib.h>

#include "base/os/memory.h"
#include "format/mark.h"
#include "format/note.h"
#include "guardian.h"
#include "signals.h"

/* Even if the lock-delay is over, --on-lost or a handler of SIGTERM gets this time. */
#define GRACE_MS_MIN 500
/* The guardian locks its memory against swapping only after this time, because that would slow a short run down. */
#define SHORT_RUN_MS 200

/* --- waiting --- */

static uint32_t lengthen_pause(struct guardian *guardian)
{
        guardian->pause_ms =
                guardian->pause_ms < KILL_PAUSE_MS_MAX ? MAX(2 * guardian->pause_ms, 1U) : KILL_PAUSE_MS_MAX;
        return guardian->pause_ms;
}

/* Returns when the guardian must wake up even if nothing happens. */
static uint64_t plan_wake_up(struct guardian *guardian)
{
        uint64_t deadline_ms = dlock_hold_get_deadline(guardian->hold);
        uint64_t stop_at_ms = deadline_ms - time_to_stop_ms(guardian->plan);
        uint64_t latest_kill_ms = deadline_ms - guardian->plan->times.margin_ms;

        if (guardian->stage == STAGE_KEEPING)
                return MIN(guardian->keep_until_ms, latest_kill_ms);
        /* Poll in these two cases. The cgroup may have processes that are no descendants, whose end brings no SIGCHLD.
         * And SIGKILL is repeated until all processes are gone. */
        if (tree_is_empty(&guardian->tree) || guardian->stage == STAGE_KILLING)
                return clock_boottime_ms() + lengthen_pause(guardian);
        if (guardian->stage == STAGE_RUNNING)
                return guardian->command == COMMAND_ENDED ? MIN(stop_at_ms, guardian->stop_leftovers_at_ms)
                                                          : stop_at_ms;
        /* STAGE_STOPPING also wakes up for the questions of limit_grace_to_lock_delay(). */
        const uint64_t kill_at_ms = MIN(latest_kill_ms, guardian->kill_at_ms);

        return MIN(kill_at_ms, clock_boottime_ms() + LOSS_ASK_MS);
}

static void wait_for_event(struct guardian *guardian)
{
        struct pollfd ready[] = { { .fd = dlock_get_fd(guardian->lease.dlock),
                                    .events = (short)dlock_get_events(guardian->lease.dlock) },
                                  { .fd = guardian->parent_fd, .events = POLLIN },
                                  { .fd = guardian->sigchld_fd, .events = POLLIN },
                                  { .fd = guardian->timer_fd, .events = POLLIN } };
        struct signalfd_siginfo info;
        struct dlock_answer answer;

        if (clock_boottime_ms() >= guardian->lock_memory_at_ms) {
                guardian->lock_memory_at_ms = UINT64_MAX;
                memory_lock(MEMORY_ALL);
        }
        lease_set_timer(guardian->timer_fd, MIN(plan_wake_up(guardian), guardian->lock_memory_at_ms));
        (void)poll(ready, ARRAY_SIZE(ready), dlock_get_timeout(guardian->lease.dlock));
        while (read(guardian->sigchld_fd, &info, sizeof(info)) > 0) {
        }
        (void)dlock_process(guardian->lease.dlock);
        while (dlock_next(guardian->lease.dlock, &answer) > 0)
                (void)loss_hear(&guardian->loss, &answer);
        guardian_read_orders(guardian);
}

/* --- the beginning --- */

static void send_news(const struct guardian *guardian, enum run_news news)
{
        (void)send(guardian->parent_fd, &(struct run_report){ .news = news }, sizeof(struct run_report), MSG_NOSIGNAL);
}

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

/* Forks the process of the command, and asks the parent whether it may begin. The question is needed because a ^C
 * before the fork has reached only the parent, which then cancels the run. Later signals reach the new process too. */
static int prepare_command(struct guardian *guardian)
{
        const struct run_plan *plan = guardian->plan;
        const struct spawn command = { .file = plan->program,
                                       .argv = plan->command,
                                       .mask = &plan->mask,
                                       .ignores_child = plan->ignores_child,
                                       .group = plan->group,
                                       .cgroup = run_cgroup(plan),
                                       .output = -1 };
        int r = environment_prepare(plan);

        if (r == 0)
                r = spawn_prepare(&command, &guardian->process);
        if (r < 0)
                return r;
        leave_session(plan);
        send_news(guardian, RUN_ASKS);
        spawn_leave_files(STDOUT_FILENO + 1);
        return 0;
}

static bool has_parent_and_lock(const struct guardian *guardian)
{
        return guardian->parent != PARENT_GONE && dlock_hold_get_state(guardian->hold) != DLOCK_LOST;
}

/* Returns 0, -ECANCELED if the lock or the parent is gone, or the -errno of prepare_command. */
static int start_command(struct guardian *guardian)
{
        const struct run_plan *plan = guardian->plan;
        enum run_phase asking = RUN_ASKING;

        atomic_store(&plan->shared->deadline_ms, dlock_hold_get_deadline(guardian->hold));
        const int r = has_parent_and_lock(guardian) ? prepare_command(guardian) : -ECANCELED;

        if (r < 0)
                return r;
        /* If the command's cgroup must be a scope unit, the watcher now asks systemd to move the process into one. That
         * must happen before the command can start children. */
        if (atomic_load(&plan->shared->takes_scope))
                run_confine(plan, guardian->process.pid);
        /* Wait for the parent's answer. That can take long, because ^Z may have stopped the parent. */
        while (guardian->parent == PARENT_PREPARING && has_parent_and_lock(guardian)) {
                wait_for_event(guardian);
                atomic_store(&plan->shared->deadline_ms, dlock_hold_get_deadline(guardian->hold));
        }
        /* After a signal, the parent cancels the run by setting RUN_WITHDRAWN. The first to change the phase wins. */
        if (!has_parent_and_lock(guardian) ||
            !atomic_compare_exchange_strong(&plan->shared->phase, &asking, RUN_HELD)) {
                spawn_abandon(&guardian->process);
                return -ECANCELED;
        }
        environment_complete(plan->shared, guardian->process.pid, dlock_hold_get_deadline(guardian->hold));
        /* The run counts as stopped unless record_own_end() replaces this. */
        share_run_end(guardian, RUN_END_STOPPED, 0);
        spawn_begin(&guardian->process);
        guardian->command = COMMAND_RUNNING;
        guardian->lock_memory_at_ms = clock_boottime_ms() + SHORT_RUN_MS;
        /* This news makes the parent watch the deadline too. */
        send_news(guardian, RUN_STARTS);
        /* The watcher begins to watch the deadline at the call of run_confine(). So it is needed even without a scope,
         * where it has nothing to move. */
        if (!atomic_load(&plan->shared->takes_scope))
                run_confine(plan, guardian->process.pid);
        return 0;
}

/* --- stopping --- */

static void run_on_lost(struct guardian *guardian)
{
        char *argv[] = { "/bin/sh", "-c", phrase("%s", guardian->plan->on_lost), NULL };
        const struct spawn command = {
                .argv = argv, .mask = &guardian->plan->mask, .group = getpgrp(), .cgroup = "", .output = STDERR_FILENO
        };
        pid_t pid;

        (void)setenv("DLOCK_PID", phrase("%d", guardian->process.pid), 1);
        if (spawn(&command, &pid) < 0)
                (void)tree_signal(&guardian->tree, SIGTERM);
}

/* Only the present processes get SIGTERM. Those that start later are there to clean up. */
static void begin_stop(struct guardian *guardian)
{
        guardian->kill_at_ms = clock_boottime_ms() + guardian->plan->times.grace_ms;
        guardian->stage = STAGE_STOPPING;
        if (guardian->lock != LOCK_HELD && run_kills_at_once(guardian->plan))
                guardian->stage = STAGE_KILLING;
        else if (guardian->lock == LOCK_LOST_DURING_COMMAND && strcmp(guardian->plan->on_lost, "term") != 0)
                run_on_lost(guardian);
        else
                (void)tree_signal(&guardian->tree, SIGTERM);
}

/* Shares the latest deadline with the parent and the watcher. If the lock is newly lost, this begins the stop. */
static void stop_if_lock_is_lost(struct guardian *guardian)
{
        atomic_store(&guardian->plan->shared->deadline_ms, dlock_hold_get_deadline(guardian->hold));
        if (guardian->lock != LOCK_HELD || dlock_hold_get_state(guardian->hold) != DLOCK_LOST)
                return;
        guardian->lock = guardian->command == COMMAND_ENDED ? LOCK_LOST_AFTER_COMMAND : LOCK_LOST_DURING_COMMAND;
        guardian->lost_at_ms = clock_boottime_ms();
        (void)snprintf(guardian->loss_reason, sizeof(guardian->loss_reason), "%s",
                       dlock_hold_get_reason(guardian->hold));
        if (guardian->stage == STAGE_RUNNING)
                begin_stop(guardian);
}

/* Stops the processes that have outlived the command. That may cut some work short, so the record of a job names them.
 * It leaves out helpers such as ssh-agent, which only wait for their next use. */
static void stop_leftovers(struct guardian *guardian)
{
        struct run_end ending = atomic_load(&guardian->plan->shared->ending);
        const char *workers = leftovers_name_workers(&guardian->tree, LIMIT_RUN_STATE_BYTES - strlen(NOTE_RUN_KILLED));

        tree_list_names(&guardian->tree, guardian->leftovers, sizeof(guardian->leftovers));
        ending.killed_processes = *workers && !guardian->plan->options->ignore_leftovers;
        if (ending.killed_processes)
                guardian->end_note = phrase(NOTE_RUN_KILLED "%s", workers);
        atomic_store(&guardian->plan->shared->ending, ending);
        begin_stop(guardian);
}

/* After a loss, another client may get the lock before this host's deadline, as after "break --now". So this asks the
 * cluster when the lock-delay ends, and moves the SIGKILL before that. */
static void limit_grace_to_lock_delay(struct guardian *guardian)
{
        uint64_t kill_at_ms =
                MAX(loss_kill_ms(&guardian->loss, &guardian->plan->times), guardian->lost_at_ms + GRACE_MS_MIN);

        guardian->kill_at_ms = MIN(guardian->kill_at_ms, kill_at_ms);
        loss_ask(&guardian->loss, &guardian->lease, atomic_load(&guardian->plan->shared->token));
}

/* Moves on to the next stage when its time has come, and sends the signals of that stage. */
static void decide_stage(struct guardian *guardian)
{
        bool has_ended = guardian->command == COMMAND_ENDED;

        stop_if_lock_is_lost(guardian);
        if (guardian->stage == STAGE_RUNNING) {
                if (guardian->parent == PARENT_GONE || (has_ended && guardian->stop_signal != SIGNAL_NONE))
                        begin_stop(guardian);
                else if (has_ended && clock_boottime_ms() >= guardian->stop_leftovers_at_ms)
                        stop_leftovers(guardian);
        }
        if (guardian->stage == STAGE_STOPPING && guardian->lock != LOCK_HELD)
                limit_grace_to_lock_delay(guardian);
        if (guardian->stage == STAGE_STOPPING) {
                uint64_t now_ms = clock_boottime_ms(), deadline_ms = dlock_hold_get_deadline(guardian->hold);

                if (now_ms >= guardian->kill_at_ms || now_ms + guardian->plan->times.margin_ms >= deadline_ms)
                        guardian->stage = STAGE_KILLING;
        }
        if (guardian->stage == STAGE_KILLING) {
                cgroup_kill(run_cgroup(guardian->plan));
                tree_kill(&guardian->tree);
                /* T23: tree_kill() needs memory and the kernel's lists of children. This kill works without them. */
                if (!has_ended)
                        (void)kill(guardian->process.pid, SIGKILL);
        }
}

/* --- the end of the command --- */

/* The command did not start. r is the -errno of spawn_prepare or spawn_get_problem. */
static void report_not_run(struct guardian *guardian, int r)
{
        const struct run_plan *plan = guardian->plan;

        guardian->report.is_unused = true;
        share_run_end(guardian, RUN_END_UNUSED, 0);
        if (r == -ECANCELED)
                guardian_report(guardian, LEASE_EXIT_UNKNOWN, "%s: the lock was granted too late, and nothing was run",
                                plan->label);
        else
                guardian_report(guardian, program_status_of(-r), "%s cannot be run: %s", plan->command[0],
                                strerror(-r));
}

/* Records the result of a command that has ended although the guardian did not stop it. */
static void record_own_end(struct guardian *guardian)
{
        /* The signal that has ended the command may have reached the parent too. Wait until the parent has passed it
         * on. If it came later, it would count as SIGNAL_DURING_RELEASE, which cuts the release short. */
        if (guardian->parent != PARENT_GONE)
                signals_wait_for_parent(guardian->plan,
                                        dlock_hold_get_deadline(guardian->hold) - time_to_stop_ms(guardian->plan));
        guardian_read_orders(guardian);
        /* If a signal has ended the run while this host reboots, the record gives the reboot as the cause. */
        if ((guardian->stop_signal != SIGNAL_NONE || guardian->was_signaled) && access(MARK_REBOOT, F_OK) == 0)
                guardian->end_note = NOTE_RUN_REBOOT;
        /* If a signal has killed the parent too, the ending stays RUN_END_STOPPED. */
        const bool died_with_parent = guardian->was_signaled && guardian->parent == PARENT_GONE;

        if (!guardian->report.is_unused && !died_with_parent)
                share_run_end(guardian, RUN_END_EXITED, guardian->exit_status);
}

static void handle_command_end(struct guardian *guardian, int wait_status)
{
        const int exec_error = spawn_get_problem(&guardian->process);

        /* A SIGKILL may have come from the watcher, because the lease ran out while the guardian hung. That must count
         * as LOCK_LOST_DURING_COMMAND, so look at the lock before the command is marked as ended. */
        if (WIFSIGNALED(wait_status) && WTERMSIG(wait_status) == SIGKILL)
                stop_if_lock_is_lost(guardian);
        guardian->command = COMMAND_ENDED;
        guardian->was_signaled = WIFSIGNALED(wait_status);
        guardian->exit_status = WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
        guardian->stop_leftovers_at_ms = clock_boottime_ms() + linger_ms(guardian);
        if (exec_error < 0)
                report_not_run(guardian, exec_error);
        if (guardian->stage == STAGE_RUNNING)
                record_own_end(guardian);
}

/* Returns when all processes have ended. */
static void supervise_command(struct guardian *guardian)
{
        for (;;) {
                int wait_status;

                if (tree_reap(&guardian->tree, guardian->process.pid, &wait_status))
                        handle_command_end(guardian, wait_status);
                if (tree_is_empty(&guardian->tree) && cgroup_is_empty(run_cgroup(guardian->plan)))
                        return;
                decide_stage(guardian);
                wait_for_event(guardian);
        }
}

/* --hold-at-least: hosts whose clocks are late must not find the lock free. The lease is renewed meanwhile. */
static void hold_for_minimum_time(struct guardian *guardian)
{
        guardian->stage = STAGE_KEEPING;
        atomic_store(&guardian->plan->shared->code, guardian->exit_status);
        atomic_store(&guardian->plan->shared->phase, RUN_KEPT);
        while (guardian->lock == LOCK_HELD && guardian->parent != PARENT_GONE && guardian->stop_signal == SIGNAL_NONE &&
               clock_boottime_ms() < guardian->keep_until_ms) {
                wait_for_event(guardian);
                stop_if_lock_is_lost(guardian);
        }
}

void guardian_supervise(struct guardian *guardian)
{
        const struct run_plan *plan = guardian->plan;
        int r = start_command(guardian);

        if (r < 0)
                report_not_run(guardian, r);
        else
                supervise_command(guardian);
        if (guardian->report.is_unused)
                return;
        if (guardian->lock == LOCK_LOST_DURING_COMMAND) {
                guardian_report(guardian, LEASE_EXIT_LOST, "%s: the lock was lost; %s%s%s", plan->label,
                                run_describe_stop(plan, &guardian->tree), *guardian->loss_reason ? ": " : "",
                                guardian->loss_reason);
                return;
        }
        hold_for_minimum_time(guardian);
        guardian->report.code = guardian->exit_status;
        if (guardian->lock == LOCK_LOST_AFTER_COMMAND)
                guardian_report(guardian, guardian->exit_status,
                                "%s: the lock was lost before --hold-at-least was over: %s", plan->label,
                                guardian->loss_reason);
}

/* supervise.c - begin with supervise_run() at the end. decide_stage() decides when the command is stopped. */
#include "supervise.h"

#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/os/memory.h"
#include "dlockctl/lease/loss.h"
#include "ending.h"
#include "launch.h"
#include "service/runs_file.h"

/* Even if another client can have the lock already, --on-lost or a handler of SIGTERM gets this time. */
#define GRACE_MS_MIN 500
/* The guardian locks its memory against swapping only after this time, because that would slow a short run down. */
#define SHORT_RUN_MS 200
#define NEVER UINT64_MAX

/* A run only moves down this list of stages. "Leftovers" are processes that outlive the command.
 *
 *     from       to         when
 *     RUNNING    STOPPING   the lock is lost, the parent or the service is gone, or the time for leftovers is over
 *     RUNNING    KILLING    the lock is lost, with --on-lost kill
 *     STOPPING   KILLING    the grace is over, or another client can soon have the lock
 *     any        KEEPING    no process is left, and must_keep_lock() says so */
enum stage {
        STAGE_RUNNING,  /* the processes are left alone */
        STAGE_STOPPING, /* they were told to end, by SIGTERM or by the command of --on-lost */
        STAGE_KILLING,  /* they get SIGKILL again and again */
        STAGE_KEEPING,  /* no process is left, but the lock is kept for --hold-at-least */
};

enum lock_state { LOCK_HELD, LOCK_LOST_DURING_COMMAND, LOCK_LOST_DURING_LEFTOVERS, LOCK_LOST_WHILE_KEPT };

struct supervision {
        struct supervision_setup; /* its fields are used directly, as in run->plan */

        enum stage stage;
        uint64_t ended_at_ms;          /* when the end of the command was seen */
        uint64_t stop_leftovers_at_ms; /* STAGE_RUNNING, after the command has ended */
        uint64_t kill_at_ms;           /* STAGE_STOPPING */
        uint32_t poll_pause_ms;        /* between two checks whether the last processes have ended */
        uint64_t lock_memory_at_ms;    /* NEVER before the command begins, and once it is done */

        enum lock_state lock;
        /* These three are used once the lock is lost. */
        uint64_t lost_at_ms;
        char loss_reason[ERROR_BYTES / 2];
        struct loss loss; /* asks the cluster when another client can get the lock */

        enum { SERVICE_STAYS, SERVICE_LEFT_DURING_COMMAND, SERVICE_LEFT_DURING_LEFTOVERS } service;
        enum own_end own_end;
        struct ending ending; /* records the result for the cluster */
};

/* Unless a renewal moves the deadline, the stop must begin at this time. */
static uint64_t get_latest_stop_ms(const struct supervision *run)
{
        return dlock_hold_get_deadline(run->hold) - time_to_stop_ms(run->plan);
}

static void share_deadline(const struct supervision *run)
{
        atomic_store(&run->plan->shared->deadline_ms, dlock_hold_get_deadline(run->hold));
}

/* --- waiting --- */

/* Returns the time of the next check for processes. Each call makes the pause longer, up to a limit. */
static uint64_t schedule_next_poll(struct supervision *run)
{
        run->poll_pause_ms = run_next_kill_pause_ms(run->poll_pause_ms);
        return clock_boottime_ms() + run->poll_pause_ms;
}

/* Returns when the guardian must wake up even if nothing happens. */
static uint64_t plan_wake_up(struct supervision *run)
{
        const uint64_t latest_kill_ms = dlock_hold_get_deadline(run->hold) - run->plan->times.margin_ms;

        if (run->stage == STAGE_KEEPING)
                return MIN(run->keep_until_ms, latest_kill_ms);
        /* Poll in these two cases. The cgroup may have processes that are no descendants, whose end brings no SIGCHLD.
         * And SIGKILL is repeated until all processes are gone. */
        if (tree_is_empty(&run->child->tree) || run->stage == STAGE_KILLING)
                return schedule_next_poll(run);
        if (run->stage == STAGE_STOPPING) {
                const uint64_t kill_at_ms = MIN(latest_kill_ms, run->kill_at_ms);

                /* limit_grace_to_lock_delay() repeats its question that often. */
                return MIN(kill_at_ms, clock_boottime_ms() + LOSS_ASK_MS);
        }
        if (run->child->state == CHILD_ENDED)
                return MIN(get_latest_stop_ms(run), run->stop_leftovers_at_ms);
        return get_latest_stop_ms(run);
}

/* Sleeps once. Then it renews the lease if that is due, and reads what the cluster and the parent have sent. */
static void wait_for_event(struct supervision *run)
{
        struct dlock *dlock = run->lease->dlock;
        struct pollfd ready[] = {
                { .fd = dlock_get_fd(dlock), .events = (short)dlock_get_events(dlock) },
                { .fd = run->parent->fd, .events = POLLIN },
                { .fd = run->sigchld_fd, .events = POLLIN },
                { .fd = run->timer_fd, .events = POLLIN },
        };
        struct signalfd_siginfo ignored;
        struct dlock_answer answer;

        if (clock_boottime_ms() >= run->lock_memory_at_ms) {
                run->lock_memory_at_ms = NEVER;
                memory_lock(MEMORY_ALL);
        }

        const uint64_t service_look_ms = run->tie->is_tied ? clock_boottime_ms() + WITH_LOOK_MS : NEVER;
        const uint64_t chore_ms = MIN(service_look_ms, run->lock_memory_at_ms);

        lease_set_timer(run->timer_fd, MIN(plan_wake_up(run), chore_ms));
        (void)poll(ready, ARRAY_SIZE(ready), dlock_get_timeout(dlock));

        while (read(run->sigchld_fd, &ignored, sizeof(ignored)) > 0) {
        }
        (void)dlock_process(dlock);
        while (dlock_next(dlock, &answer) > 0)
                (void)loss_hear(&run->loss, &answer);
        parent_link_read(run->parent);
}

/* --- the beginning --- */

static bool has_parent_and_lock(const struct supervision *run)
{
        return run->parent->state != PARENT_GONE && dlock_hold_get_state(run->hold) != DLOCK_LOST;
}

/* Returns 0, -ECANCELED if the run is no longer possible or wanted, or the -errno of the fork. */
static int start_command(struct supervision *run)
{
        bool has_begun = false;

        share_deadline(run);
        if (!has_parent_and_lock(run))
                return -ECANCELED;

        const int r = launch_prepare(run->child, run->parent);

        if (r < 0)
                return r;
        /* The parent must agree. That can take long, because ^Z may have stopped it. */
        while (run->parent->state == PARENT_PREPARING && has_parent_and_lock(run)) {
                wait_for_event(run);
                share_deadline(run);
        }
        if (has_parent_and_lock(run))
                has_begun = launch_begin(run->child, run->parent, &run->ending, run->hold);
        if (!has_begun) {
                child_abandon(run->child);
                return -ECANCELED;
        }
        run->lock_memory_at_ms = clock_boottime_ms() + SHORT_RUN_MS;
        return 0;
}

/* --- stopping --- */

static void begin_stop(struct supervision *run)
{
        if (run->lock != LOCK_HELD && run_kills_at_once(run->plan)) {
                run->stage = STAGE_KILLING;
                return;
        }
        run->stage = STAGE_STOPPING;
        run->kill_at_ms = clock_boottime_ms() + run->plan->times.grace_ms;
        if (run->lock == LOCK_LOST_DURING_COMMAND && run->plan->on_lost == ON_LOST_SHELL)
                child_run_on_lost(run->child);
        else
                child_terminate_all(run->child);
}

/* If the guardian dies from now on, the parent must not exit with 0 for work that was cut short either. */
static void note_leftovers(struct supervision *run, uint64_t outlived_ms)
{
        ending_record_leftovers(&run->ending, outlived_ms);
        atomic_store(&run->plan->shared->code, ending_get_exit_status(&run->ending));
}

/* Shares the latest deadline. If the lock is newly lost, it gets the given state, and the stop begins. */
static void check_lock(struct supervision *run, enum lock_state state_if_lost)
{
        share_deadline(run);
        if (run->lock != LOCK_HELD || dlock_hold_get_state(run->hold) != DLOCK_LOST)
                return;
        run->lock = state_if_lost;
        run->lost_at_ms = clock_boottime_ms();
        (void)snprintf(run->loss_reason, sizeof(run->loss_reason), "%s", dlock_hold_get_reason(run->hold));
        if (run->stage != STAGE_RUNNING)
                return;
        if (run->lock == LOCK_LOST_DURING_LEFTOVERS)
                note_leftovers(run, run->lost_at_ms - run->ended_at_ms);
        begin_stop(run);
}

/* Without its service, the command may see an empty directory, and still succeed (ADD-ONS.md L47). */
static void check_service(struct supervision *run, bool has_command_ended)
{
        if (run->service != SERVICE_STAYS || !tie_has_service_left(run->tie))
                return;
        run->service = has_command_ended ? SERVICE_LEFT_DURING_LEFTOVERS : SERVICE_LEFT_DURING_COMMAND;
        if (run->stage == STAGE_RUNNING && has_command_ended)
                note_leftovers(run, clock_boottime_ms() - run->ended_at_ms);
        if (run->stage == STAGE_RUNNING)
                begin_stop(run);
        run->kill_at_ms = MIN(run->kill_at_ms, clock_boottime_ms() + RUNS_GRACE_MS);
}

/* Begins the stop for the reasons other than a lost lock or service. */
static void stop_if_unwanted(struct supervision *run)
{
        if (run->parent->state == PARENT_GONE) {
                begin_stop(run);
                return;
        }
        if (run->child->state != CHILD_ENDED)
                return;
        /* Only leftovers run now. After a signal such as SIGTERM, they get no time to end by themselves. */
        if (run->parent->stop_signal != SIGNAL_NONE) {
                begin_stop(run);
        } else if (clock_boottime_ms() >= run->stop_leftovers_at_ms) {
                note_leftovers(run, ending_get_linger_ms(run->plan));
                begin_stop(run);
        }
}

/* The cluster gives a lost lock to nobody for a while, which is its lock-delay. That may end before this host's
 * deadline, as after "dlockctl break --now". So this asks the cluster when it ends, and kills before that. */
static void limit_grace_to_lock_delay(struct supervision *run)
{
        const uint64_t kill_at_ms = MAX(loss_kill_ms(&run->loss, &run->plan->times), run->lost_at_ms + GRACE_MS_MIN);

        run->kill_at_ms = MIN(run->kill_at_ms, kill_at_ms);
        loss_ask(&run->loss, run->lease, atomic_load(&run->plan->shared->token));
}

static bool is_grace_over(const struct supervision *run)
{
        const uint64_t now_ms = clock_boottime_ms();
        const bool is_deadline_near = now_ms + run->plan->times.margin_ms >= dlock_hold_get_deadline(run->hold);

        return now_ms >= run->kill_at_ms || is_deadline_near;
}

/* After a signal such as SIGTERM, leftovers are meant to end. But if one needs SIGKILL, its cleanup is cut short, and
 * the run is no success, even though a trap of the script has exited with 0. */
static void begin_kill(struct supervision *run)
{
        const bool looks_successful = run->own_end == OWN_END_IN_TIME && run->child->exit_status == EXIT_SUCCESS;

        if (looks_successful && !run->is_recorded && run->ending.leftovers[0] == '\0')
                note_leftovers(run, clock_boottime_ms() - run->ended_at_ms);
        run->stage = STAGE_KILLING;
}

/* Moves on to the next stage when its time has come, and sends its signals. One call can pass several stages. */
static void decide_stage(struct supervision *run)
{
        check_lock(run, run->child->state == CHILD_ENDED ? LOCK_LOST_DURING_LEFTOVERS : LOCK_LOST_DURING_COMMAND);
        check_service(run, /* has_command_ended= */ run->child->state == CHILD_ENDED);
        if (run->stage == STAGE_RUNNING)
                stop_if_unwanted(run);
        if (run->stage == STAGE_STOPPING && run->lock != LOCK_HELD)
                limit_grace_to_lock_delay(run);
        if (run->stage == STAGE_STOPPING && is_grace_over(run))
                begin_kill(run);
        if (run->stage == STAGE_KILLING)
                child_kill_all(run->child);
}

/* --- the end of the command --- */

/* If the guardian dies or hangs from now on, the parent still exits with the status of a command that ended in time. */
static void note_own_end(struct supervision *run)
{
        if (clock_boottime_ms() >= dlock_hold_get_deadline(run->hold)) {
                run->own_end = OWN_END_LATE;
                return;
        }
        run->own_end = OWN_END_IN_TIME;
        atomic_store(&run->plan->shared->code, run->child->exit_status);
        atomic_store(&run->plan->shared->has_code, true);
}

static void handle_command_end(struct supervision *run)
{
        /* A SIGKILL may have come from the watcher, because the lease ran out while the guardian hung. */
        if (run->child->end_signal == SIGKILL)
                check_lock(run, LOCK_LOST_DURING_COMMAND);
        /* The command may have ended because its service has, so its status proves nothing. */
        check_service(run, /* has_command_ended= */ false);
        run->ended_at_ms = clock_boottime_ms();
        run->stop_leftovers_at_ms = run->ended_at_ms + ending_get_linger_ms(run->plan);
        if (run->child->exec_error < 0)
                ending_record_failed_exec(&run->ending);
        else if (run->stage == STAGE_RUNNING)
                note_own_end(run);
        if (run->stage == STAGE_RUNNING)
                ending_record_own_end(&run->ending, run->parent, get_latest_stop_ms(run));
}

static void wait_for_all_processes(struct supervision *run)
{
        for (;;) {
                if (child_reap(run->child))
                        handle_command_end(run);
                if (child_is_all_gone(run->child))
                        return;
                decide_stage(run);
                wait_for_event(run);
        }
}

static bool must_keep_lock(const struct supervision *run)
{
        const bool is_told_to_end = run->parent->state == PARENT_GONE || run->parent->stop_signal != SIGNAL_NONE;

        /* The disks of a service that leaves must not wait. */
        if (tie_has_service_left(run->tie))
                return false;
        return run->lock == LOCK_HELD && !is_told_to_end && clock_boottime_ms() < run->keep_until_ms;
}

/* With --hold-at-least, hosts whose clocks are late must not find the lock free. The lease is renewed meanwhile. */
static void hold_for_minimum_time(struct supervision *run)
{
        run->stage = STAGE_KEEPING;
        atomic_store(&run->plan->shared->phase, RUN_KEPT);
        while (must_keep_lock(run)) {
                wait_for_event(run);
                check_lock(run, LOCK_LOST_WHILE_KEPT);
        }
}

/* --- the result --- */

/* start_error is the -errno for which the command was not run, or 0. */
static struct conclusion conclude(const struct supervision *run, int start_error)
{
        const struct run_plan *plan = run->plan;
        const int exit_status = ending_get_exit_status(&run->ending);

        if (start_error == -ECANCELED)
                return conclusion_make(LEASE_EXIT_UNKNOWN, "%s: the lock was granted too late, and nothing was run",
                                       plan->label);
        if (start_error < 0)
                return conclusion_make(program_status_of(-start_error), "%s cannot be run: %s", plan->command[0],
                                       strerror(-start_error));
        if (run->lock == LOCK_LOST_DURING_COMMAND)
                return conclusion_make(LEASE_EXIT_LOST, "%s: the lock was lost; %s%s%s", plan->label,
                                       run_describe_stop(plan, &run->child->tree),
                                       run->loss_reason[0] != '\0' ? ": " : "", run->loss_reason);
        if (run->service == SERVICE_LEFT_DURING_COMMAND)
                return conclusion_make(LEASE_EXIT_LOST, "%s: %s has left this host; %s", plan->label, run->tie->service,
                                       run_describe_stop(plan, &run->child->tree));
        if (run->lock == LOCK_LOST_DURING_LEFTOVERS)
                return conclusion_make(exit_status,
                                       "%s: the lock was lost, which was noticed only after %s had ended: %s",
                                       plan->label, plan->command[0], run->loss_reason);
        if (run->lock == LOCK_LOST_WHILE_KEPT)
                return conclusion_make(exit_status, "%s: the lock was lost before --hold-at-least was over: %s",
                                       plan->label, run->loss_reason);
        return conclusion_without_text(exit_status);
}

struct run_result supervise_run(const struct supervision_setup *setup)
{
        struct supervision run = {
                *setup,
                .stage = STAGE_RUNNING,
                .lock = LOCK_HELD,
                .lock_memory_at_ms = NEVER,
                .ending = { .plan = setup->plan, .child = setup->child, .is_recorded = setup->is_recorded },
        };
        int start_error = start_command(&run);

        if (start_error == 0) {
                wait_for_all_processes(&run);
                start_error = run.child->exec_error;
        }
        if (start_error == 0 && must_keep_lock(&run))
                hold_for_minimum_time(&run);

        return (struct run_result){
                .conclusion = conclude(&run, start_error),
                .is_unused = start_error < 0,
                .is_lock_lost = run.lock != LOCK_HELD,
                .was_kept = run.stage == STAGE_KEEPING,
                .own_end = run.own_end,
                .end_note = run.ending.note,
                .leftovers = run.lock == LOCK_LOST_DURING_LEFTOVERS ? NULL : ending_describe_leftovers(&run.ending),
                .are_leftovers_an_error = ending_must_tell_caller(&run.ending),
        };
}

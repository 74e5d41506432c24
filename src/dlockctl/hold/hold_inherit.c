/* hold_inherit.c - after an upgrade, replaces the main process of a hold unit while the service runs (SAFETY.md V12).
 *
 * The new process is called the heir. The old process takes no part in this, so it may be of any version.
 *
 *   1. ExecReload= forks the heir. It reads the old process's record in /run, and renews the lease under its client id.
 *   2. ExecReload= tells systemd that the heir is the main process.
 *   3. When systemd confirms that, the heir kills the old process with SIGKILL, so that it cannot release the lock.
 *
 * Until step 3, the old process still kills the units in time if the lock is lost. A failure in step 1 changes
 * nothing. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/pidfd.h"
#include "base/parse.h"
#include "bus/systemd.h"
#include "dlockctl/lease/notify.h"
#include "hold.h"

/* The upgrade may be restarting the node, and systemd may be reloading. */
#define ANSWER_MS 20000
#define POLL_MS 50

/* The options or their defaults may have changed since the grant, but the lease keeps its times. */
static void adopt_times(struct hold *hold, const struct dlock_row *row)
{
        struct lease_times *times = &hold->times;

        times->ttl_ms = row->ttl_ms;
        times->lock_delay_ms = row->lock_delay_ms;
        times->margin_ms = (uint32_t)hold->record.margin_ms;
        /* The time from SIGTERM to SIGKILL must fit into that lease, and together with the margin into its
         * lock-delay. */
        times->grace_ms = MIN(times->grace_ms, row->ttl_ms / 4);
        if (row->lock_delay_ms >= times->margin_ms)
                times->grace_ms = MIN(times->grace_ms, row->lock_delay_ms - times->margin_ms);
        hold->patience_ms = MIN(hold->patience_ms, times->margin_ms);
}

static bool renew_lease(struct hold *hold)
{
        struct dlock_request request = { .operation = DLOCK_OP_SHOW,
                                         .lock = hold->record.lock,
                                         .after_token = hold->record.token - 1,
                                         .consistent = true,
                                         .timeout_ms = ANSWER_MS };
        struct dlock_answer answer;
        struct service_state state;

        if (tool_make_handle(hold->tool, hold->record.client, &hold->lease.dlock, NULL, 0) < 0 ||
            dlock_ask(hold->lease.dlock, &request, &answer) < 0 || answer.count == 0 ||
            answer.rows->token != hold->record.token)
                return false;
        adopt_times(hold, answer.rows);
        service_state_parse(dlock_answer_state(&answer, 0), &state);
        hold->move.was_moved_here = state.was_chosen;
        request = (struct dlock_request){ .operation = DLOCK_OP_RENEW,
                                          .session = answer.rows->session,
                                          .ttl_ms = hold->times.ttl_ms,
                                          .timeout_ms = hold->times.ttl_ms / 4 };
        return dlock_ask(hold->lease.dlock, &request, &answer) >= 0 && hold_begin_renewals(hold, &answer) >= 0;
}

static bool wait_to_be_main(struct hold *hold)
{
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = hold->patience_ms };
        uint64_t end_ms = clock_boottime_ms() + ANSWER_MS;

        while (unit_get_number(&systemd, hold->bound.unit, "Service.MainPID") != (uint64_t)getpid()) {
                if (clock_boottime_ms() >= end_ms)
                        return false;
                /* systemd has not answered, but may have made this the main process already. It then ignores the old
                 * process, so this one must feed the watchdog. */
                if (systemd.error)
                        (void)notify(hold->systemd, "WATCHDOG=1");
                systemd_retry(&systemd);
                hold_wait(hold, clock_boottime_ms() + POLL_MS);
        }
        return true;
}

/* Writes its pid to the pipe after step 1, and again after step 3. */
static bool run_heir(struct hold *hold, int old, int pipe)
{
        pid_t self = getpid();

        if (!hold_read_record(hold) || !renew_lease(hold) || write(pipe, &self, sizeof(self)) < 0 ||
            !wait_to_be_main(hold))
                return false;
        (void)pidfd_send_signal(old, SIGKILL, NULL, 0);
        (void)poll(&(struct pollfd){ .fd = old, .events = POLLIN }, 1, (int)hold->patience_ms);
        hold->granted_at_ms = clock_boottime_ms();
        /* A person may have stopped the service's supervisor for maintenance. With this flag, the heir keeps the lock
         * although no supervisor runs. */
        hold->standing.supervisor_has_run = true;
        /* A hold deletes its gate file when it begins to stop. If the old process has done so, the heir completes that
         * stop. */
        if (!hold_gate_is_open(hold))
                hold->stopped_by = SIGTERM;
        (void)!write(pipe, &self, sizeof(self));
        return true;
}

static int appoint_heir(const struct hold *hold, int pipe)
{
        pid_t heir;

        if (read(pipe, &heir, sizeof(heir)) > 0 && notify(hold->systemd, "MAINPID=%d", (int)heir) &&
            read(pipe, &heir, sizeof(heir)) > 0)
                return 0;
        /* Not LEASE_EXIT_UNKNOWN: SuccessExitStatus= of the hold unit has that, and also applies to ExecReload=. */
        return tool_fail(LEASE_EXIT_FAILED, "%s: cannot take the lease over, so the old process keeps it", hold->label);
}

/* This returns in two processes. The caller gets the exit status for ExecReload=. The heir gets HOLD_ACQUIRED, or an
 * exit status if it has failed. */
int hold_inherit(struct hold *hold)
{
        const char *variable = getenv("MAINPID");
        uint64_t pid;
        int ends[2];

        if (!hold->bound.unit || !variable || !parse_u64(variable, &pid) || pid > INT_MAX)
                return tool_fail(LEASE_EXIT_FAILED, "invalid --inherit: expected only with --unit, in ExecReload=");

        _cleanup_close_ int old = pidfd_open((pid_t)pid, 0);

        if (old < 0 || pipe2(ends, O_CLOEXEC) < 0)
                return tool_fail(LEASE_EXIT_FAILED, "cannot take the lease over: %s", strerror(errno));

        _cleanup_close_ int from_heir = ends[0], to_parent = ends[1];

        hold->lease.dlock = dlock_free(hold->lease.dlock);

        const pid_t child = fork();

        if (child == 0) {
                /* systemd notices the end only of its own children. The second fork makes the heir an orphan, which
                 * systemd adopts. */
                if (fork() != 0)
                        _exit(0);
                return run_heir(hold, old, to_parent) ? HOLD_ACQUIRED : LEASE_EXIT_UNKNOWN;
        }
        (void)close(TAKE_FD(to_parent));
        (void)waitpid(child, NULL, 0);
        return appoint_heir(hold, from_heir);
}

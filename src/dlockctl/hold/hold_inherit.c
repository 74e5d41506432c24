#include "hold_inherit.h"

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

/* --- the heir --- */

/* The options or their defaults may have changed since the grant, but the lease keeps its times. When a lease runs out,
 * the service has grace_ms from SIGTERM to SIGKILL, and is killed margin_ms before the deadline. */
static void adopt_times(struct lease_times *times, const struct dlock_row *lease, uint32_t margin_ms)
{
        times->ttl_ms = lease->ttl_ms;
        times->lock_delay_ms = lease->lock_delay_ms;
        times->margin_ms = margin_ms;
        /* The grace must fit into a quarter of the lease, and together with the margin into the lock-delay. With a
         * lease of 12 s, a lock-delay of 3 s and a margin of 1 s, these limits are 3 s and 2 s. */
        times->grace_ms = MIN(times->grace_ms, lease->ttl_ms / 4);
        if (lease->lock_delay_ms >= margin_ms)
                times->grace_ms = MIN(times->grace_ms, lease->lock_delay_ms - margin_ms);
}

/* Returns true if the cluster still has the lease of the record. It is then the first row of the answer. */
static bool find_lease(struct dlock *dlock, const struct hold_record *record, struct dlock_answer *answer)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_SHOW,
                .lock = record->lock,
                .after_token = record->token - 1, /* skips older holders of a shared lock */
                .consistent = true,
                .timeout_ms = ANSWER_MS,
        };

        if (dlock_ask(dlock, &request, answer) < 0)
                return false;
        return answer->count > 0 && answer->rows[0].token == record->token;
}

static void adopt_settings(struct hold *hold, const struct dlock_answer *found)
{
        struct service_state state;

        adopt_times(&hold->times, &found->rows[0], (uint32_t)hold->record.margin_ms);
        hold->patience_ms = MIN(hold->patience_ms, hold->times.margin_ms);
        /* Only the state on the lock tells whether "dlockctl service move" has chosen this host. */
        service_state_parse(dlock_answer_state(found, 0), &state);
        hold->move.was_moved_here = state.was_chosen;
}

/* Renews the lease now, and from then on in the background. */
static bool renew_lease(struct hold *hold, uint64_t session)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_RENEW,
                .session = session,
                .ttl_ms = hold->times.ttl_ms,
                .timeout_ms = hold->times.ttl_ms / 4,
        };
        struct dlock_answer answer;

        if (dlock_ask(hold->lease.dlock, &request, &answer) < 0)
                return false;
        return hold_begin_renewals(hold, &answer) >= 0;
}

/* This is step 1. */
static bool take_lease_over(struct hold *hold)
{
        struct dlock_answer found;

        if (!hold_read_record(hold))
                return false;
        if (tool_make_handle(hold->tool, hold->record.client, &hold->lease.dlock, NULL, 0) < 0)
                return false;
        if (!find_lease(hold->lease.dlock, &hold->record, &found))
                return false;
        adopt_settings(hold, &found);
        return renew_lease(hold, found.rows[0].session);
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

static void kill_and_wait(int pidfd, uint32_t timeout_ms)
{
        struct pollfd end = { .fd = pidfd, .events = POLLIN };

        (void)pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
        (void)poll(&end, 1, (int)timeout_ms);
}

static void become_holder(struct hold *hold)
{
        hold->granted_at_ms = clock_boottime_ms();
        /* The same upgrade restarts the supervisor. */
        hold->standing.supervisor_has_run = true;
        hold->stop.is_paused = hold_shows_pause(hold);
        /* A hold deletes its gate file when it begins to stop. If the old process has done so, the heir completes that
         * stop. */
        if (!hold_gate_is_open(hold))
                hold->stopped_by = SIGTERM;
}

/* A report is just the heir's pid. */
static bool report_step(int to_parent, pid_t heir)
{
        return write(to_parent, &heir, sizeof(heir)) >= 0;
}

static int run_heir(struct hold *hold, int old_pidfd, int to_parent)
{
        const pid_t self = getpid();

        if (!take_lease_over(hold))
                return LEASE_EXIT_UNKNOWN;
        if (!report_step(to_parent, self))
                return LEASE_EXIT_UNKNOWN;
        if (!wait_to_be_main(hold))
                return LEASE_EXIT_UNKNOWN;
        kill_and_wait(old_pidfd, hold->patience_ms);
        become_holder(hold);
        (void)report_step(to_parent, self);
        return HOLD_ACQUIRED;
}

/* --- the parent --- */

/* Returns false if the pipe ends instead, because the heir has failed or could not be forked. */
static bool wait_for_step(int from_heir, pid_t *ret_heir)
{
        return read(from_heir, ret_heir, sizeof(*ret_heir)) > 0;
}

/* Waits for step 1, takes step 2, and waits for step 3. */
static bool appoint_heir(int notify_socket, int from_heir)
{
        pid_t heir;

        if (!wait_for_step(from_heir, &heir))
                return false;
        if (!notify(notify_socket, "MAINPID=%d", (int)heir))
                return false;
        return wait_for_step(from_heir, &heir);
}

int hold_inherit(struct hold *hold)
{
        const char *variable = getenv("MAINPID");
        uint64_t pid;
        int ends[2];

        if (!hold->bound.unit || !variable || !parse_u64(variable, &pid) || pid > INT_MAX)
                return tool_fail(LEASE_EXIT_FAILED, "invalid --inherit: expected only with --unit, in ExecReload=");

        _cleanup_close_ int old_pidfd = pidfd_open((pid_t)pid, 0);

        if (old_pidfd < 0 || pipe2(ends, O_CLOEXEC) < 0)
                return tool_fail(LEASE_EXIT_FAILED, "cannot take the lease over: %s", strerror(errno));

        _cleanup_close_ int from_heir = ends[0], to_parent = ends[1];

        /* The heir makes a new handle, with the client id of the old process. */
        hold->lease.dlock = dlock_free(hold->lease.dlock);

        const pid_t child = fork();

        if (child == 0) {
                /* systemd notices the end only of its own children. The second fork makes the heir an orphan, which
                 * systemd adopts. */
                if (fork() != 0)
                        _exit(0);
                return run_heir(hold, old_pidfd, to_parent);
        }
        (void)close(TAKE_FD(to_parent));
        (void)waitpid(child, NULL, 0);
        if (appoint_heir(hold->systemd, from_heir))
                return 0;
        /* With LEASE_EXIT_UNKNOWN the reload would count as a success, because of the unit's SuccessExitStatus=. */
        return tool_fail(LEASE_EXIT_FAILED, "%s: cannot take the lease over, so the old process keeps it", hold->label);
}

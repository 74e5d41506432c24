#include "publish.h"

#include <inttypes.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/diag.h"
#include "base/phrase.h"
#include "format/mark.h"
#include "trouble/report.h"

/* A unit of the group that runs on a standby is reported only after this time. The delay lets the supervisor stop a
 * unit that somebody has started there by mistake, so that no report appears. */
#define LEFTOVER_MS 10000

/* If a unit of the group has not stopped, this reports a trouble of this host. It would not be enough to mention the
 * unit in NAME.state. The hold unit passes that file on to the cluster only while it has the lock or waits for the
 * lock. After "dlockctl drain", the hold unit of a standby does neither. */
static void report_leftover(const struct supervisor *supervisor)
{
        const char *name = supervisor->name, *unit = supervisor->leftover;
        const bool has_failed = supervisor->state.faults[FAULT_STOP_FAILED][0] != '\0';
        struct trouble_report report = { .key = name, .kind = "service-not-stopped", .after_ms = LEFTOVER_MS };
        char command[TROUBLE_COMMAND_BYTES];

        if (unit[0] == '\0') {
                trouble_end(name);
        } else if (has_failed) {
                report.command = trouble_command("systemctl reset-failed", unit, command);
                trouble_report(report, "%s has failed to stop, so you must undo its work for the service %s", unit,
                               name);
        } else {
                report.command = trouble_command("systemctl status", unit, command);
                trouble_report(report, "%s has not stopped, although another host may have the service %s by now", unit,
                               name);
        }
}

/* "dlockctl service start" refuses while a host reports this. */
static void report_kept_mount(const struct supervisor *supervisor)
{
        const char *key = phrase("%s" MARK_MOUNTED, supervisor->name);
        char command[TROUBLE_COMMAND_BYTES];

        if (supervisor->kept_mount[0] == '\0') {
                trouble_end(key);
                return;
        }
        trouble_report((struct trouble_report){ .key = key,
                                                .kind = "service-not-stopped",
                                                .command = trouble_command("systemctl stop", supervisor->kept_mount,
                                                                           command) },
                       "%s is mounted, although the service %s is stopped. Unmount it before you start the service",
                       supervisor->kept_mount, supervisor->name);
}

/* Sends the status and feeds the watchdog. It avoids sd_notify(3), which would block for ever when the queue of a hung
 * systemd is full. */
static void tell_systemd(const char *status)
{
        _cleanup_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        struct sockaddr_un address = { .sun_family = AF_UNIX };

        (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", getenv("NOTIFY_SOCKET") ?: "");
        if (connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
                (void)dprintf(fd, "READY=1\nWATCHDOG=1\nSTATUS=%s", status);
}

static void log_state(const char *name, const struct service_state *state)
{
        if (state->pause == PAUSE_ON)
                diag_info("%s is paused", name);
        else if (state->reason[0] == '\0')
                diag_info("%s is %s", name, service_phase_name(state->phase));
        else
                diag_info("%s is %s: %s", name, service_phase_name(state->phase), state->reason);
}

void publish_results(struct result_files *files, const struct supervisor *supervisor)
{
        result_files_put_mark(files, &supervisor->mark);
        /* This comes before the state, so that a job finds the file once the service is running. */
        if (supervisor->confirmed_at_ms != 0)
                result_files_put_confirmation(files, supervisor->confirmed_at_ms);

        const bool has_changed = result_files_put_state(files, &supervisor->state);
        const uint64_t allowance_ms = supervisor->allowance.time_ms;

        if (has_changed && supervisor->holds)
                log_state(supervisor->name, &supervisor->state);
        if (result_files_put_allowance(files, allowance_ms) && allowance_ms > supervisor->check.grace_ms)
                diag_notice("%s was interrupted before its check passed, so its next start on this host gets %" PRIu64
                            " s. \"dlockctl service add --grace\" gives the first start more time",
                            supervisor->name, allowance_ms / 1000);
        report_leftover(supervisor);
        report_kept_mount(supervisor);
        tell_systemd(supervisor->holds ? service_phase_name(supervisor->state.phase) : "standby");
}

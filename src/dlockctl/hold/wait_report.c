#include "wait_report.h"

#include <string.h>

#include "base/os/clock.h"
#include "dlockctl/lease/notify.h"
#include "trouble/report.h"

/* A request that has been neither answered nor delayed for so long is in the queue. */
#define QUEUED_MS 3000
/* A hold is reported only after so long outside the queue, because its node may just be restarting. */
#define NO_QUEUE_MS 60000

static void show_reason(struct wait_report *report, const struct lease *lease)
{
        const char *reason = lease->waiting.last_reason;

        if (strcmp(reason, report->status) != 0 && notify(report->systemd, "STATUS=waits: %s", reason))
                (void)snprintf(report->status, sizeof(report->status), "%s", reason);
}

void wait_report_set_fault(const struct wait_report *report, const char *fault)
{
        char key[sizeof("standby/") + DLOCK_NAME_MAX], command[TROUBLE_COMMAND_BYTES];

        (void)snprintf(key, sizeof(key), "standby/%s", report->lock);
        if (!fault || !report->unit) {
                trouble_end(key);
                return;
        }
        (void)trouble_command("systemctl status", report->unit, command);
        trouble_report((struct trouble_report){ .key = key, .command = command, .after_ms = NO_QUEUE_MS },
                       "the service %s cannot wait for its lock: %s", report->lock, fault);
}

/* The library does not say when a request has reached the queue. It only says what delays a request. So a request
 * counts as queued when nothing has delayed it for QUEUED_MS. */
static void update_fault(struct wait_report *report, const struct lease *lease)
{
        const char *delay_reason = dlock_get_wait_reason(lease->dlock, lease->waiting.id);
        const bool is_delayed = delay_reason[0] != '\0';

        if (report->request_id != lease->waiting.id || is_delayed)
                report->undelayed_since_ms = clock_boottime_ms();
        report->request_id = lease->waiting.id;

        const bool is_in_queue = lease->asks_to_queue && clock_boottime_ms() - report->undelayed_since_ms >= QUEUED_MS;
        /* For example, a rule has refused the last request, and the hold waits for that rule to change. */
        const bool waits_outside_queue = !lease->asks_to_queue && lease->waiting.last_reason[0] != '\0';

        if (is_delayed)
                wait_report_set_fault(report, delay_reason);
        else if (waits_outside_queue)
                wait_report_set_fault(report, lease->waiting.last_reason);
        else if (is_in_queue)
                wait_report_set_fault(report, NULL);
}

void wait_report_update(struct wait_report *report, const struct lease *lease)
{
        show_reason(report, lease);
        update_fault(report, lease);
}

void wait_report_failure(struct wait_report *report, struct lease *lease)
{
        const bool timed_out = lease->code == LEASE_EXIT_TIMED_OUT;
        /* It is no fault if another host has the lock, or if this host stays out of the queue on purpose. */
        const bool is_fault = !timed_out && lease->code != LEASE_EXIT_HELD;
        const bool may_print = is_fault || !lease->tool->quiet;

        if (lease->text[0] == '\0')
                return;
        wait_report_set_fault(report, is_fault ? lease->text : NULL);

        const bool is_new = waiting_update_reason(&lease->waiting, lease->text);

        if (may_print && (is_new || timed_out))
                tool_warn("%s", lease->text);
        show_reason(report, lease);
}

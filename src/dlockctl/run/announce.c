#include "announce.h"

#include <syslog.h>

#include "base/message.h"
#include "dlockctl/unit_status.h"

/* Returns true if another client held the lock. A command that has started may have the same status by chance. */
static bool is_refusal(enum command_state command, const struct run_report *report)
{
        const bool has_refusal_code = report->code == LEASE_EXIT_HELD || report->code == LEASE_EXIT_TIMED_OUT;

        return has_refusal_code && command == COMMAND_NOT_STARTED;
}

static void print_message(const struct run_plan *plan, enum command_state command, struct run_report *report)
{
        const bool is_lost = report->code == LEASE_EXIT_LOST;
        const bool is_skipped = report->code == EXIT_SUCCESS && command == COMMAND_NOT_STARTED;
        const bool is_outage = is_lost || report->code == LEASE_EXIT_UNKNOWN;
        const bool is_matter_for_alarm = is_outage || report->is_routine;
        /* --quiet hides a refusal, but no error. */
        const bool is_hidden = plan->tool->quiet && is_refusal(command, report);

        if (is_matter_for_alarm && lease_is_silent(&plan->terms)) {
                /* dlock's alarm monitors this job, so a mail from each host would add nothing. */
                syslog(LOG_USER | LOG_WARNING, "%s", report->text);
        } else if (is_lost) {
                (void)tool_fail_explained(LEASE_EXIT_LOST, MESSAGE_LOCK_LOST, "%s", report->text);
        } else if (is_skipped) {
                /* That is normal, and worth no mail. */
                lease_log_quietly(plan->tool, report->text);
        } else if (!is_hidden) {
                tool_warn("%s", report->text);
        }
}

void announce_report(const struct run_plan *plan, const struct mail *mail, enum command_state command,
                     struct run_report *report)
{
        if (report->leftovers[0] != '\0' && report->are_leftovers_an_error)
                tool_warn("%s", report->leftovers);
        else if (report->leftovers[0] != '\0')
                lease_log_quietly(plan->tool, report->leftovers);
        if (report->text[0] == '\0')
                return;
        print_message(plan, command, report);
        /* If dlockctl itself mails the output of the job, that mail must say why it breaks off. */
        if (report->code == LEASE_EXIT_LOST && command == COMMAND_STARTED && mail->output >= 0)
                (void)dprintf(mail->output, "%s\n", report->text);
}

int announce_choose_status(const struct run_plan *plan, enum command_state command, const struct run_report *report)
{
        const int conflict_code = plan->options->conflict_code; /* of --conflict-exit-code, or -1 */

        if (is_refusal(command, report) && conflict_code >= 0)
                return conflict_code;
        return report->code;
}

void announce_end(const struct run_plan *plan, const struct mail *mail, enum command_state command, int code)
{
        const bool has_run = command == COMMAND_STARTED;

        if (has_run)
                unit_status_note_run();
        /* The systemd unit of a job is set to ignore the exit status, so systemd logs "Deactivated successfully" even
         * after a failure. This line puts the failure into the journal. */
        if (has_run && code != 0 && unit_status_is_job())
                tool_warn("%s failed with status %d", plan->label, code);
        /* A host that has not run the job sends no mail. */
        if (has_run)
                mail_send(mail, plan->label, code);
        else
                mail_drop(mail);
}

/* name_conflict.c - notices that a start was skipped only because another job has the same name.
 *
 * Each run begins a period, in which further starts of that name are skipped. If two different crontab lines use one
 * name, the more frequent one begins a new period again and again, so the rarer one never runs. A skip is silent, so
 * nobody would notice that without a warning. */
#include "job.h"
#include "report/job_state.h"

void run_job_warn_of_interval(const struct lease *lease, const char *option, const char *value)
{
        tool_warn(
                "%s: skipped, but the last run had another interval, %s %s; the rarer of two lines may never run, "
                "so give each its own name: see dlock-jobs(7)",
                lease->label, option, value);
}

void run_job_refuse_foreign_pause(struct lease *lease, const struct job *job)
{
        if (job->due.is_paused && geteuid() == 0 && !job_is_of_root(job))
                lease_conclude(lease, LEASE_EXIT_FAILED,
                               "not run: another user has a paused job of this name; see dlockctl jobs %.800s",
                               jobs_quote(job->name));
}

/* Warns if the last run seems to come from another crontab line. A period is not the exact interval of its line:
 * --every takes 5/6 of that, and --at less. So a period counts as different only if it is clearly longer. */
static void warn_if_name_is_shared(const struct job_start *start, const struct job *job)
{
        const uint64_t own_every_ms = start->plan->options->every_ms, own_period_ms = start->plan->terms.period_ms;
        const uint64_t last_every_ms = job->expect_ms, last_period_ms = job->period_passed_ms + job->period_left_ms;

        if (*job->schedule) {
                /* The last run had --at, whose period is short. So this start must have at least twice as much. */
                if (job->period_left_ms > 0 && own_period_ms >= 2 * last_period_ms)
                        run_job_warn_of_interval(start->lease, "--at", job->schedule);
        } else if (own_every_ms != 0 && last_every_ms != 0) {
                /* Both have --every, so their intervals can be compared exactly. */
                if (own_every_ms != last_every_ms)
                        run_job_warn_of_interval(start->lease, "--every", words_duration(last_every_ms));
        } else if (job->period_left_ms > 0 && own_period_ms >= last_period_ms + last_period_ms / 4) {
                /* At least one has --once-per, and this period is a quarter longer or more. After --every 1h, whose
                 * period is 50 min, --once-per 2h brings a warning, but --once-per 1h does not. */
                run_job_warn_of_interval(start->lease, last_every_ms != 0 ? "--every" : "--once-per",
                                         words_duration(last_every_ms ?: last_period_ms));
        }
}

void run_job_warn_or_fail_on_name_conflict(struct job_start *start)
{
        const struct lease before_read = *start->lease;
        /* Old nodes keep no records. A start with --until-success (may_take_over) has read one already, and may have
         * skipped before its request for the lock, which sets records_run. */
        const bool has_record = start->lease->records_run || start->lease->may_take_over;
        struct job job;

        /* at.c has its own checks, and --once-for has no interval to compare. */
        if (start->lease->code != EXIT_SUCCESS || !has_record || start->plan->options->at ||
            start->plan->options->once_for)
                return;
        if (run_job_read(start, READ_LOCAL, OPTIONAL_READ_MS, &job) != DLOCK_YES) {
                /* The read was optional, so its error must not replace the status and the message of the skip. */
                *start->lease = before_read;
                return;
        }
        run_job_refuse_foreign_pause(start->lease, &job);
        if (!job.once_for)
                warn_if_name_is_shared(start, &job);
}

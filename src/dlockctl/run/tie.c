#include "tie.h"

#include <fcntl.h>

#include "base/os/clock.h"
#include "base/text.h"
#include "dlockctl/host/marks.h"
#include "dlockctl/service/files.h"
#include "service/runs_file.h"

/* The pause between two looks while a start waits for a check. */
#define CHECK_LOOK_MS 20

void tie_choose_service(struct tie *tie, const struct start *start, const struct job *job)
{
        const struct run_options *options = start->plan->options;
        const char *service = with_find_service(start->lease->dlock, job, options->with, options->table_hash != 0);

        tie->service[0] = '\0';
        text_add(tie->service, sizeof(tie->service), "%s", service ?: "");
}

struct conclusion tie_explain_absence(const struct tie *tie, const struct run_plan *plan)
{
        const char *remark = plan->options->with ? "" : ", and the job has --with on other hosts";

        if (mark_is_paused(tie->service))
                return conclusion_make(EXIT_SUCCESS, "%s: %s is paused", plan->label, tie->service);
        return conclusion_make(EXIT_SUCCESS, "%s: %s does not run on this host%s", plan->label, tie->service, remark);
}

/* The old primary of a database counts as running until its next check, so only a new check is of use. */
static bool await_new_check(const struct tie *tie, struct lease *lease, uint64_t until_wall_ms)
{
        const uint64_t asked_at_ms = clock_monotonic_ms();

        (void)runs_file_lock(tie->runs_fd, RUNS_WANTS_CHECK);
        while (!tie_has_service_left(tie) && with_is_running(tie->service)) {
                if (runs_file_get_checked_ms(tie->runs_fd) >= asked_at_ms) {
                        runs_file_unlock(tie->runs_fd, RUNS_WANTS_CHECK);
                        return true;
                }
                if (lease->gives_up || clock_wall_ms() >= until_wall_ms)
                        break;
                lease_pause(lease, clock_boottime_ms() + CHECK_LOOK_MS);
        }
        return false;
}

struct step tie_begin(struct tie *tie, const struct start *start, uint64_t until_wall_ms)
{
        PHRASE_SCOPE;
        const struct run_plan *plan = start->plan;

        if (!tie_has_service(tie))
                return step_go();

        tie->runs_fd = runs_file_open(AT_FDCWD, mark_path(tie->service, MARK_RUNS));
        tie->is_tied = tie->runs_fd >= 0;
        /* The lock comes before the test that the file still exists, so dlock-runs@ cannot overlook this run. */
        if (!tie->is_tied || !runs_file_lock(tie->runs_fd, RUNS_AT_WORK) ||
            !await_new_check(tie, start->lease, until_wall_ms))
                return step_again(conclusion_make(EXIT_SUCCESS, "%s: %s has not passed a new check on this host",
                                                  plan->label, tie->service));

        /* A disk of the service may have come to cover the directory. */
        if (plan->directory && chdir(plan->directory) < 0)
                return step_end(start_conclude_not_run(
                        start, LEASE_EXIT_FAILED, phrase("cannot enter %s: %s", plan->directory, strerror(errno))));
        return step_go();
}

bool tie_has_service_left(const struct tie *tie)
{
        return tie->is_tied && (!with_is_gate_open(tie->service) || runs_file_get_checked_ms(tie->runs_fd) == 0);
}

void tie_end(struct tie *tie, const struct run_plan *plan)
{
        if (!tie->is_tied)
                return;
        run_leave_directory(plan);
        (void)close(tie->runs_fd);
        tie->is_tied = false;
}

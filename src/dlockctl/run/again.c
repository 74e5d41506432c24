#include "again.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/os/clock.h"
#include "dlockctl/host/job_units.h"
#include "dlockctl/jobs/env_file.h"
#include "dlockctl/jobs/needs_own.h"
#include "dlockctl/jobs/units.h"
#include "dlockctl/jobs/variables.h"
#include "dlockctl/title.h"
#include "dlockctl/unit_status.h"
#include "run.h"

static uint32_t hash_file(uint32_t hash, const char *path)
{
        struct stat status = { 0 };

        (void)stat(path, &status);
        return hash_text(hash, phrase("%" PRId64 ".%ld", (int64_t)status.st_ctim.tv_sec, status.st_ctim.tv_nsec));
}

uint32_t again_hash_files(const struct run_plan *plan)
{
        PHRASE_SCOPE;
        struct job_setup setup;

        if (!unit_status_is_job() || !job_has_units(plan->lock))
                return 0;

        const char *unit = job_unit_path(plan->lock, "service");
        uint32_t hash = hash_file(0, unit);

        hash = hash_file(hash, variables_admin_path(plan->lock));
        hash = hash_file(hash, needs_own_path(plan->lock));
        return units_try_read(unit, &setup) == UNITS_READ ? hash_file(hash, env_file_path_of(&setup)) : hash;
}

static bool makes_own_tries(const struct run_plan *plan)
{
        return plan->options->with && plan->terms.until_success;
}

struct again_streams again_keep_streams(const struct run_plan *plan)
{
        if (!makes_own_tries(plan) || unit_status_is_job())
                return (struct again_streams){ .input = -1, .output = -1 };
        return (struct again_streams){
                .input = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1),
                .output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1),
        };
}

/* A node that is cut off shows the run as going on. The new start then waits for the truth. */
static bool has_try_left(const struct run_plan *plan)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;
        char ignored[ERROR_BYTES];
        struct due_start times;
        struct job job;

        if (tool_make_handle(plan->tool, plan->client, &dlock, ignored, sizeof(ignored)) < 0)
                return false;
        if (!jobs_look(dlock, plan->lock, &job) || !schedule_find_start(&plan->schedule, &times))
                return false;

        const enum due_verdict verdict = due_judge(&job.due, &times, job.age_ms);

        return verdict == DUE_RETRY || verdict == DUE_STAND_BY;
}

static void execute_again(const struct run_plan *plan, struct again_streams streams)
{
        if (plan->directory && chdir(plan->directory) < 0)
                return;
        (void)dup2(streams.input, STDIN_FILENO);
        (void)dup2(streams.output, STDOUT_FILENO);
        (void)sigprocmask(SIG_SETMASK, &plan->mask, NULL);
        (void)execv("/proc/self/exe", title_get_words());
}

void again_try_if_needed(const struct run_plan *plan, struct again_streams streams)
{
        if (!makes_own_tries(plan) || !plan->terms.waits_for_job || !has_try_left(plan))
                return;
        if (unit_status_is_job())
                unit_status_ask_for_restart();
        else
                execute_again(plan, streams);
}

void again_catch_up(const struct run_plan *plan, uint64_t began_wall_ms)
{
        if (!plan->options->with || !plan->terms.waits_for_job || !unit_status_is_job())
                return;

        const int64_t next_due_s = calendar_next(&plan->schedule.calendar, (int64_t)(began_wall_ms / 1000));

        if (1000 * (uint64_t)next_due_s <= clock_wall_ms())
                unit_status_ask_for_restart();
}

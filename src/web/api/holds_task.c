#include "web/api/holds_task.h"

#include "report/requests.h"
#include "web/api/hints.h"

const char *const holds_result_words[] = { "ok", "failed", "stopped", "unused", NULL };

static const struct run_end run_ends[] = {
        [HOLDS_RESULT_NONE] = { .kind = RUN_END_UNTOLD },
        [HOLDS_RESULT_OK] = { .kind = RUN_END_EXITED, .status = 0 },
        [HOLDS_RESULT_FAILED] = { .kind = RUN_END_EXITED, .status = 1 },
        [HOLDS_RESULT_STOPPED] = { .kind = RUN_END_STOPPED },
        [HOLDS_RESULT_UNUSED] = { .kind = RUN_END_UNUSED },
};

struct dlock_request holds_task_make_begin(const struct holding *holding)
{
        const struct run_rhythm rhythm = { .period_ms = holding->every_ms, .every = true };

        return request_begin_run(holding->lock, holding->token, &rhythm);
}

struct dlock_request holds_task_make_release(const struct holding *holding)
{
        return request_release(holding->lock, holding->token, run_ends[holding->result]);
}

bool holds_task_lacks_begin(const struct holding *holding)
{
        const bool has_worked = holding->result != HOLDS_RESULT_NONE && holding->result != HOLDS_RESULT_UNUSED;

        return has_worked && hints_find_task(holding) == HINTS_TASK_GRANTED;
}

void holds_task_skip(struct holding *holding, const char *detail)
{
        holding_refuse(holding, 409, "skipped", DLOCK_CAUSE_TOO_SOON, detail);
}

#include "report/requests.h"

#include <string.h>

#include "base/run.h"
#include "format/note.h"

struct dlock_request request_defer_period(struct dlock_request preempt)
{
        if (preempt.period_ms != 0)
                preempt.period_ms |= DLOCK_PERIOD_AT_BEGIN;
        return preempt;
}

struct dlock_request request_for_task(struct dlock_request preempt, uint64_t every_ms)
{
        preempt.period_ms = run_period_ms(RUN_EVERY, every_ms);
        preempt.state = NOTE_RUN_TASK;
        return request_defer_period(preempt);
}

bool answer_shows_task(const struct dlock_answer *answer)
{
        return answer->count > 0 && strcmp(dlock_answer_state(answer, /* row= */ 0), NOTE_RUN_TASK) == 0;
}

struct dlock_request request_begin_run(const char *lock, uint64_t token, const struct run_rhythm *rhythm)
{
        uint64_t bits = rhythm->period_ms;

        if (rhythm->every)
                bits |= DLOCK_RUN_EVERY;
        if (rhythm->until_success)
                bits |= DLOCK_RUN_UNTIL_SUCCESS;
        if (rhythm->once_for)
                bits |= DLOCK_RUN_ONCE_FOR;
        return (struct dlock_request){ .operation = DLOCK_OP_BEGIN, .lock = lock, .token = token, .period_ms = bits };
}

static uint64_t encode_end(struct run_end end)
{
        switch ((enum run_end_kind)end.kind) {
        case RUN_END_UNTOLD:
                break;
        case RUN_END_UNUSED:
                return DLOCK_PERIOD_UNUSED;
        case RUN_END_STOPPED:
                return DLOCK_RUN_STOPPED;
        case RUN_END_EXITED:
                return DLOCK_RUN_EXITED + end.status;
        }
        return 0;
}

struct dlock_request request_release(const char *lock, uint64_t token, struct run_end end)
{
        return (struct dlock_request){
                .operation = DLOCK_OP_RELEASE,
                .lock = lock,
                .token = token,
                .period_ms = encode_end(end),
                .signaled = end.signaled,
                .killed_processes = end.killed_processes,
        };
}

struct dlock_request request_list_waited(void)
{
        return (struct dlock_request){ .operation = DLOCK_OP_LIST, .limit = DLOCK_LIST_WAITED };
}

struct dlock_request request_invite(const struct invite_terms *terms)
{
        return (struct dlock_request){
                .operation = DLOCK_OP_INVITE,
                .node = terms->stem ? terms->stem : terms->replaces,
                .exact = terms->stem != NULL,
                .note = terms->role,
                .limit = terms->uses,
                .period_ms = terms->valid_ms,
        };
}

struct dlock_request request_set_rule(const char *name, const char *who)
{
        return (struct dlock_request){ .operation = DLOCK_OP_SET_RULE, .lock = name, .note = who };
}

struct dlock_request request_preview_rule(const char *name, const char *who)
{
        return (struct dlock_request){ .operation = DLOCK_OP_PREVIEW, .lock = name, .note = who };
}

struct dlock_request request_break(const char *lock, uint64_t token, bool now, const char *reason, uint32_t pid)
{
        return (struct dlock_request){
                .operation = DLOCK_OP_BREAK,
                .lock = lock,
                .token = token,
                .now = now,
                .note = reason,
                .pid = pid,
        };
}

struct dlock_request request_evict(const char *user, const char *reason, uint32_t pid)
{
        return (struct dlock_request){ .operation = DLOCK_OP_EVICT, .node = user, .note = reason, .pid = pid };
}

struct dlock_request request_reset_period(const char *lock, uint64_t token, const char *reason, uint32_t pid)
{
        return (struct dlock_request){
                .operation = DLOCK_OP_RESET_PERIOD,
                .lock = lock,
                .token = token,
                .note = reason,
                .pid = pid,
        };
}

bool answer_removed_guest(const struct dlock_answer *answer)
{
        return answer->holders > 0;
}

#include "allowance.h"

#include "base/cleanup.h"

/* The supervisor looks once a second, so it can miss that much at each end of a start. */
#define UNSEEN_MS 2000
/* A start of less than this time costs little to repeat. */
#define QUICK_START_MS UINT64_C(10000)

static void measure_start(struct allowance *allowance, uint64_t now_ms)
{
        allowance->length_ms = now_ms - MIN(allowance->began_ms, now_ms) + UNSEEN_MS;
}

void allowance_note_activating(struct allowance *allowance, uint64_t now_ms)
{
        if (allowance->stage != STAGE_ACTIVATING) {
                allowance->stage = STAGE_ACTIVATING;
                allowance->began_ms = now_ms;
                allowance->stage_began_ms = now_ms;
        }
        measure_start(allowance, now_ms);
}

void allowance_note_active(struct allowance *allowance, const struct check_settings *check, uint64_t up_at_ms,
                           uint64_t now_ms)
{
        const bool has_missed_beginning = allowance->stage != STAGE_ACTIVATING && up_at_ms != allowance->stage_began_ms;

        if (has_missed_beginning) {
                /* A new supervisor may find a service that has worked for a month, and hangs now. That is no start of a
                 * month, because the last supervisor would have interrupted it. */
                const uint64_t longest_ms = MAX(allowance->time_ms, check->grace_ms);
                const uint64_t earliest_ms = now_ms - MIN(longest_ms, now_ms);

                allowance->began_ms = MAX(up_at_ms, earliest_ms);
        }
        allowance->stage = STAGE_ACTIVE;
        allowance->stage_began_ms = up_at_ms;
        measure_start(allowance, now_ms);
}

void allowance_note_passed_check(struct allowance *allowance)
{
        *allowance = (struct allowance){ .time_ms = 0 };
}

/* The length stays, because a stop of the hold unit ends the service before the host loses the lock. */
void allowance_note_unit_down(struct allowance *allowance)
{
        allowance->stage = STAGE_NONE;
}

void allowance_note_interruption(struct allowance *allowance)
{
        allowance->time_ms = MAX(allowance->time_ms, 2 * allowance->length_ms);
        allowance->stage = STAGE_NONE;
        allowance->length_ms = 0;
}

/* This host will seem healthy again in ten minutes. If it took the service each time, no longer start could finish. */
void allowance_note_failures(struct allowance *allowance)
{
        if (allowance->length_ms > 0)
                allowance->has_failed = true;
}

uint64_t allowance_find_end_ms(const struct allowance *allowance)
{
        if (allowance->stage == STAGE_NONE)
                return 0;
        return allowance->stage_began_ms + allowance->time_ms;
}

enum service_start allowance_judge_holder(const struct allowance *allowance, const struct check_settings *check,
                                          uint64_t now_ms)
{
        const bool is_in_grace = now_ms < allowance->stage_began_ms + check->grace_ms;

        if (allowance->stage == STAGE_NONE)
                return START_ORDINARY;
        if (is_in_grace && check->is_grace_assured)
                return START_ASSURED;
        if (allowance->time_ms > 0 && now_ms < allowance_find_end_ms(allowance))
                return START_PROLONGED;
        /* While the units are activating, only their own timeouts apply. */
        if (is_in_grace || allowance->stage == STAGE_ACTIVATING)
                return START_ORDINARY;
        return START_OVERDUE;
}

bool allowance_is_start_slow(const struct allowance *allowance, const struct check_settings *check, uint64_t now_ms)
{
        return allowance_judge_holder(allowance, check, now_ms) != START_ORDINARY &&
               now_ms >= allowance->began_ms + MIN(check->grace_ms, QUICK_START_MS);
}

/* A start that was interrupted early, as by a drain, says nothing against this host. */
enum service_start allowance_judge_standby(const struct allowance *allowance, const struct check_settings *check)
{
        if (allowance->time_ms > check->grace_ms)
                return START_PROLONGED;
        return allowance->has_failed ? START_FAILED : START_ORDINARY;
}

#include "unit_end.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

static void judge_cause(struct unit_signals *signals)
{
        const bool was_stopped_by_job = signals->job != 0 && strcmp(signals->result, "success") == 0;
        const bool has_reached_runtime_max = signals->job == 0 && strcmp(signals->result, "timeout") == 0;

        signals->coming.is_expected = was_stopped_by_job || has_reached_runtime_max;
        signals->coming.run_ms = (signals->changed_us - signals->active_us) / 1000;
}

static void complete_end(struct unit_signals *signals)
{
        struct unit_end *end = &signals->coming;

        if (strcmp(signals->result, "success") == 0)
                end->is_expected = true;
        end->ended_ms = signals->changed_us / 1000;
        (void)strcpy(end->status, signals->result);
        if (signals->status != 0)
                (void)sprintf(end->status, "%s %d", signals->code == CLD_EXITED ? "status" : "signal", signals->status);
        signals->last = *end;
}

void unit_note_phase(struct unit_signals *signals, enum unit_phase phase)
{
        const enum unit_phase before = signals->phase;

        /* Only the first signal of a phase counts. systemd 257 resets the result while the unit still waits for its
         * restart, so a later signal would hide the failure. */
        if (phase == before)
                return;
        signals->phase = phase;
        if (phase == UNIT_STARTING || phase == UNIT_ACTIVE) {
                signals->coming = (struct unit_end){ 0 };
                return;
        }
        if (before == UNIT_ACTIVE)
                judge_cause(signals);
        if (phase == UNIT_RESTARTS || phase == UNIT_FAILED)
                complete_end(signals);
}

/* unit_end.h - learns from systemd's D-Bus signals how the runs of a unit end.
 *
 * An end that somebody has asked for is no crash (ADD-ONS.md O18). No single signal tells which it was, so the facts
 * are collected in three steps:
 *
 * 1. A start clears them.
 * 2. When the unit ceases to be active, the cause is judged. A later job or timeout is only an effect of the end.
 * 3. When the unit has failed, or waits for its restart (also after a clean exit), the end is complete. */
#pragma once

#include "unit.h"

/* How a run of a unit has ended. All zero: that is not known. */
struct unit_end {
        bool is_expected;  /* it was clean, or a command or RuntimeMaxSec= has asked for it */
        uint64_t ended_ms; /* on CLOCK_MONOTONIC */
        uint64_t run_ms;   /* for how long the unit was active; 0: its start has failed */
        char status[24];   /* for people: "status 3", "signal 9", or a Result= such as "timeout" */
};

/* What the signals of one unit have said. systemd resets most of this when it restarts the unit. */
struct unit_signals {
        char result[24];                /* Result= */
        int code, status;               /* ExecMainCode=, ExecMainStatus= */
        uint32_t job;                   /* the id in Job= */
        uint64_t active_us, changed_us; /* ActiveEnterTimestampMonotonic=, StateChangeTimestampMonotonic= */
        enum unit_phase phase;
        struct unit_end coming, last; /* of the present run, and of the last one that has ended */
};

/* Call this for each signal that tells the unit's phase, after storing its other properties. It updates the ends. */
void unit_note_phase(struct unit_signals *signals, enum unit_phase phase);

/* allowance.h - gives a slow start more time after each interruption, so that it finishes (ADD-ONS.md V26).
 *
 * A "start" lasts until the service's check passes. dlock cannot tell a slow start, such as the recovery of a database,
 * from one that hangs. So it interrupts a start that outlasts its grace, by a move or a restart. The next start on this
 * host then gets an "allowance" of twice that time. For a recovery of 400 s on two hosts, that is roughly:
 *
 *   host   allowance   length   end
 *   web1   none        100 s    the third failed check after the grace of 90 s moves the service
 *   web2   none        115 s    web1 is unhealthy too, so the service restarts after a pause of 15 s
 *   web2   230 s       245 s    it restarts again
 *   web2   490 s       400 s    the check passes, which ends the allowance of web2
 *
 * The allowance only holds back restarts (remedy.h) and moves (dlockctl/hold/move_rules.h). Failed checks count from
 * the end of the grace as always, so people hear of them no later. All times are on CLOCK_MONOTONIC. */
#pragma once

#include "check_log.h"

enum start_stage {
        STAGE_NONE,       /* no start is under way */
        STAGE_ACTIVATING, /* systemd starts the units */
        STAGE_ACTIVE,     /* they all run, but the check has not passed */
};

/* It begins as all zero, except that the caller restores time_ms from the last supervisor. */
struct allowance {
        uint64_t time_ms; /* 0: no start was interrupted here since the check last passed */
        bool has_failed;  /* since then, starts have kept failing here */

        /* The latest start. */
        enum start_stage stage;
        uint64_t began_ms;
        uint64_t stage_began_ms; /* the allowance counts from then, as the grace does */
        uint64_t length_ms;      /* so far; 0: it has finished, or its interruption is counted */
};

/* Each look on the holder calls one of these four. up_at_ms is when the last unit became active. */
void allowance_note_activating(struct allowance *allowance, uint64_t now_ms);
void allowance_note_active(struct allowance *allowance, const struct check_settings *check, uint64_t up_at_ms,
                           uint64_t now_ms);
void allowance_note_passed_check(struct allowance *allowance);
void allowance_note_unit_down(struct allowance *allowance);
/* Call this when the supervisor restarts the service, or the host lacks the lock. A finished start does not count. */
void allowance_note_interruption(struct allowance *allowance);
/* Call this when a unit has failed so often that the service should move. A finished start does not count. */
void allowance_note_failures(struct allowance *allowance);

/* Returns the time until which the present start must go on, or 0 if there is no start. */
uint64_t allowance_find_end_ms(const struct allowance *allowance);
/* Returns true if the present start has used its allowance or --grace, or has outlasted the default grace. */
bool allowance_is_start_slow(const struct allowance *allowance, const struct check_settings *check, uint64_t now_ms);
/* These return what the holder reports about its present start, and a standby about its next one. */
enum service_start allowance_judge_holder(const struct allowance *allowance, const struct check_settings *check,
                                          uint64_t now_ms);
enum service_start allowance_judge_standby(const struct allowance *allowance, const struct check_settings *check);

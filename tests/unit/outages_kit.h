/* outages_kit.h - hosts that run one service in virtual time, with the shipped supervisor and list of problems.
 *
 * remedy_decide() and move_rules_choose_yield() decide each restart and move, as on real hosts. The kit models
 * systemd, the rest of the hold units, and the log. system/service/test_effects.py plays some of the same cases on
 * booted hosts.
 */
#pragma once

#include "report/problems.h"

#define WORLD_STEP_MS 100
#define WORLD_HOSTS_MAX 3

enum ending {
        ENDS_CLEANLY,
        ENDS_IN_CRASH,   /* with the status 3 */
        ENDS_AT_LIMIT,   /* by RuntimeMaxSec= */
        ENDS_BY_STOP,    /* by "systemctl stop", with the status 143 */
        ENDS_BY_RESTART, /* by "systemctl restart", with the same status */
        ENDINGS
};

struct behaviour {
        enum ending ending;
        uint64_t run_ms, stop_ms;
        uint64_t pause_ms; /* RestartSec=; 0: the unit has no Restart= */
        size_t hosts;
};

/* The world keeps the pointer, so a test can repair the service. */
void world_begin(const struct behaviour *behaviour);
/* Lets WORLD_STEP_MS pass. Returns whether the service's unit is active on some host. */
bool world_step(void);
/* Adds what a reading finds now. */
void world_find_problems(struct problems *problems);

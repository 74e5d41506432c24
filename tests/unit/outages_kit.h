/* outages_kit.h - hosts that run one service in virtual time, with the shipped supervisor and list of problems.
 *
 * remedy_decide() and move_rules_has_better_host() decide each restart and move, as on real hosts. The kit models
 * systemd, the rest of the hold units, and the log. system/service/test_effects.py plays some of the same cases on
 * booted hosts.
 */
#pragma once

#include "report/problems.h"

#define WORLD_STEP_MS 100
#define WORLD_HOSTS_MAX 3
#define NEVER UINT64_C(1000000000000)

enum ending {
        ENDS_CLEANLY,
        ENDS_IN_CRASH,   /* with the status 3 */
        ENDS_AT_LIMIT,   /* by RuntimeMaxSec= */
        ENDS_BY_STOP,    /* by "systemctl stop", with the status 143 */
        ENDS_BY_RESTART, /* by "systemctl restart", with the same status */
        ENDS_IN_HANG,    /* the unit stays active, and only a check can notice that */
        ENDINGS
};

struct behaviour {
        enum ending ending;
        uint64_t run_ms, stop_ms;
        uint64_t pause_ms; /* RestartSec=; 0: the unit has no Restart= */
        size_t hosts;
        bool has_check;
        uint64_t ready_ms;      /* from each start until the service works, and passes its check */
        uint64_t grace_ms;      /* --grace; 0: it was not given */
        bool last_host_is_ok;   /* there the service works at once, and for ever */
        bool last_host_fails;   /* there the service ends after 4 s, without having worked */
        bool has_warning;       /* one more standby lacks the unit, and never gets the lock */
        unsigned faults;        /* of that standby: a bit for each enum service_fault */
        bool has_other_address; /* two more standbys differ in their --address */
};

/* dlock's actions so far. */
struct deeds {
        unsigned moves, restarts;
        unsigned interruptions; /* of starts */
        unsigned hasty_ones;    /* of these: the start had less than twice the time of the one before on its host */
};

/* The world keeps the pointer, so a test can repair the service, or add a host. */
void world_begin(const struct behaviour *behaviour);
/* Lets WORLD_STEP_MS pass. Returns whether the service works on some host. */
bool world_step(void);
/* "dlockctl service stop" and "start". */
void world_set_stopped(bool is_stopped);
/* "systemctl restart" of the hold unit on the only host. */
void world_restart_hold(void);
struct deeds world_get_deeds(void);
/* Adds what a reading finds now. */
void world_find_problems(struct problems *problems);
